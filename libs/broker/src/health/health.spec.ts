import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type DiskFile, silentLogger } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';
import { IncrementalAlterConfigs } from '@trunkline/kafka-protocol';
import { startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { type SendRequest, createTopic, produce, valuesOf } from '../../test/requests.js';

const systemError = (code: string): Error => Object.assign(new Error(`${code}: simulated`), { code });

class ShortDisk extends NodeDisk {
  isOutOfDescriptors = false;
  /** Syncs of matching files fail. */
  failing: RegExp | undefined;

  override async open(path: string): Promise<DiskFile> {
    if (this.isOutOfDescriptors) throw systemError('EMFILE');
    const file = await super.open(path);
    const sync = file.sync.bind(file);
    file.sync = () => (this.failing?.test(path) === true ? Promise.reject(systemError('EIO')) : sync());
    return file;
  }
}

let broker: TestBroker;
let disk: ShortDisk;
const send: SendRequest = (...request) => broker.send(...request);
afterEach(async () => {
  await broker.stop();
  rmSync(broker.dataDir, { recursive: true, force: true });
});

async function start(logger = silentLogger): Promise<void> {
  disk = new ShortDisk();
  broker = await startTestBroker({ disk, logger, dataDir: mkdtempSync(join(tmpdir(), 'trunkline-health-')) });
  await createTopic(send, 't', 1);
  expect(broker.broker.problems()).toEqual([]);
}

describe('a broker that cannot write until it is restarted', () => {
  it.each([
    { what: 'a partition', failing: /t-0/, write: () => produce(send, 't', 0, 'a') },
    { what: 'the metadata', failing: /__cluster_metadata/, write: () => createTopic(send, 'u', 1).catch(String) },
  ])('to $what is not ready, and reports why', async ({ failing, write }) => {
    await start();
    disk.failing = failing;
    expect(await write()).not.toBe('NONE');
    disk.failing = undefined;
    expect(broker.broker.ready).toBe(false);
    expect(broker.broker.problems()).toEqual([{ severity: 'fatal', message: expect.stringContaining('EIO') }]);
    await broker.stop().catch(() => {}); // Without its metadata log, it cannot record its shutdown.
    broker = await startTestBroker({ dataDir: broker.dataDir });
    expect([broker.broker.ready, await produce(send, 't', 0, 'b')]).toEqual([true, 'NONE']);
  });
});

describe('a broker with a partition that does not open', () => {
  it('stays ready for the others, and names it', async () => {
    await start();
    disk.failing = /u-0/;
    await createTopic(send, 'u', 1);
    expect(broker.broker.ready).toBe(true);
    expect(broker.broker.problems()).toEqual([{ severity: 'degraded', message: expect.stringContaining('u-0') }]);
  });
});

describe('a broker that runs out of file descriptors while a segment rolls', () => {
  it('is not ready during the shortage, and then completes the write', async () => {
    const warnings: string[] = [];
    await start({ ...silentLogger, warn: (message) => void warnings.push(message) });
    const configs = [{ name: 'segment.bytes', configOperation: 0, value: '1048576' }];
    await send(IncrementalAlterConfigs, 1, {
      resources: [{ resourceType: 2, resourceName: 't', configs }],
      validateOnly: false,
    });
    const value = 'x'.repeat(600_000);
    await produce(send, 't', 0, value);
    disk.isOutOfDescriptors = true;
    const rolled = produce(send, 't', 0, value);
    await until('it is not ready', () => !broker.broker.ready);
    disk.isOutOfDescriptors = false;
    expect(await rolled).toBe('NONE');
    await until('it is ready', () => broker.broker.ready);
    expect(await valuesOf(send, 't', 0)).toHaveLength(2);
    expect(warnings).toEqual([expect.stringContaining('ulimit -n')]);
  });
});
