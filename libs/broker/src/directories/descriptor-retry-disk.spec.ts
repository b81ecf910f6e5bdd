import { beforeEach, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { ManualClock, SimDisk } from '@trunkline/test-support';
import { DescriptorRetryDisk } from './descriptor-retry-disk.js';

let inner: SimDisk;
let clock: ManualClock;
let disk: DescriptorRetryDisk;
beforeEach(() => {
  inner = new SimDisk({ seed: 1 });
  clock = new ManualClock();
  disk = new DescriptorRetryDisk(inner, clock, silentLogger);
  disk.retries = true;
});

/** Advances the clock until `work` settles: its outcome, and how long it took. */
async function settled(work: Promise<unknown>): Promise<[outcome: string, waitedMs: number]> {
  const startMs = clock.monotonicMs();
  const result: { outcome?: string } = {};
  work.then(
    () => (result.outcome = 'done'),
    (reason) => (result.outcome = reason.code),
  );
  for (;;) {
    await new Promise((resolve) => setImmediate(resolve));
    if (result.outcome !== undefined) return [result.outcome, clock.monotonicMs() - startMs];
    clock.advance(1000);
  }
}

it('gives up after a minute without descriptors, and does not wait again until one was available', async () => {
  inner.fail('open', /a/, 'EMFILE', Infinity);
  expect(await settled(disk.open('/a'))).toEqual(['EMFILE', 60_000]);
  expect(await settled(disk.open('/a'))).toEqual(['EMFILE', 0]);
  await disk.open('/b');
  inner.fail('syncDir', /./, 'ENFILE', 2);
  expect(await settled(disk.syncDir('/'))).toEqual(['done', 2000]);
  expect(disk.isWaiting).toBe(false);
});

it('never repeats a sync that the disk failed', async () => {
  inner.fail('syncDir', /./, 'EIO');
  expect(await settled(disk.syncDir('/'))).toEqual(['EIO', 0]);
});
