import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { NodeDisk } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';
import { embedded } from './embedded.js';

let dataDir: string;
let lock: { release(): Promise<void> };

beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'trunkline-embedded-'));
  lock = await new NodeDisk().lock(join(dataDir, '.lock'));
});
afterEach(async () => {
  await lock.release();
  await rm(dataDir, { recursive: true, force: true });
});

async function startWaiting() {
  const [engine, logger] = [embedded({ dataDir }), new RecordingLogger()];
  const outcome = engine.start({ logger }).then(
    () => 'started',
    ({ code }) => code,
  );
  await until('it reports the wait', () => logger.messages('warn').length > 0);
  return { engine, logger, outcome };
}

it('waits for a locked data directory, and says so once', async () => {
  const { engine, logger, outcome } = await startWaiting();
  await lock.release();
  expect(await outcome).toBe('started');
  await engine.close();
  expect(logger.messages('warn')).toEqual([expect.stringContaining(`${dataDir} is locked; waiting up to 30000 ms`)]);
});

it('stops waiting when it is closed', async () => {
  const { engine, outcome } = await startWaiting();
  await engine.close();
  expect(await outcome).toBe('CLOSED');
});

it('gives up after lockWaitMs', async () => {
  await expect(embedded({ dataDir, lockWaitMs: 1 }).start()).rejects.toThrow(/ENGINE_UNAVAILABLE.*locked by another/);
});

it('rejects an invalid lockWaitMs', () => {
  expect(() => embedded({ dataDir, lockWaitMs: -1 })).toThrow('lockWaitMs must be a non-negative integer, got -1');
});
