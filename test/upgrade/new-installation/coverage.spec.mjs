import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { itUnless, startRedis } from '@trunkline/testing';
import { SourceTree } from '../release.mjs';
import { whyNoRedis } from '../requirements.mjs';

/** A sender of an earlier release may connect at any time, so workers keep looking for its delayed jobs. */
const LATE_JOB_LOOKUP = /^bus\/moves\/leftovers |^engine-redis\/moves\/queue-moves (hasLeftovers)?$/;

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const tree = SourceTree.current();
const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-new-'));
let bundle;

beforeAll(async () => void (bundle = await tree.bundle(pathOf('app.mjs'))));
afterAll(() => {
  tree.close();
  rmSync(dataDir, { recursive: true, force: true });
});

/** `startFiles` are those that find out whether an earlier release has left queues, or is still connected. */
async function expectOnlyChecks(engine, options, startFiles) {
  const args = [pathOf('print-coverage.mjs'), bundle, engine, JSON.stringify(options)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
  const { atStart, afterwards, handled } = JSON.parse(stdout);
  const isOther = (call) => !LATE_JOB_LOOKUP.test(call);
  expect(handled).toEqual(['4', 'deduplicated', 'delayed', 'event', 'keyed', 'result']);
  expect(afterwards.filter(isOther)).toEqual([]);
  const files = new Set(atStart.filter(isOther).map((call) => call.split(' ')[0]));
  expect(files).toEqual(new Set(['bus/index', 'bus/moves/queue-mover', ...startFiles]));
}

it('a new broker and its client run only the checks of the compat code', () =>
  expectOnlyChecks('embedded', { dataDir }, [
    'client/leases/lease-groups',
    'engine-kafka/queue-moves',
    'broker/handlers/30031-earlier-clients',
    'broker/moves/move-operations',
    'broker/moves/queue-mover',
  ]));

it('a new memory engine runs only the checks of the compat code', () =>
  expectOnlyChecks('memory', {}, ['engine-memory/queue-moves']));

itUnless(whyNoRedis, 'a new Redis engine runs only the checks of the compat code', async () => {
  const server = await startRedis();
  try {
    await expectOnlyChecks('redis', { url: server.url }, [
      'engine-redis/leases/sharing',
      'engine-redis/moves/earlier-clients',
      'engine-redis/moves/plain-traces',
      'engine-redis/moves/queue-moves',
      'engine-redis/moves/stages',
    ]);
  } finally {
    await server.close();
  }
});
