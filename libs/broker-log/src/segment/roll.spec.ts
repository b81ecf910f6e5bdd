import { describe, expect, it } from '@jest/globals';
import type { Disk } from '@trunkline/kernel';
import { appendTo, LogFixture, SimDisk } from '@trunkline/test-support';
import type { FlushMode, PartitionLog } from '../index.js';

const HALF_FULL = ['x'.repeat(600)];

/** Creates a log whose next batch starts a new segment, on a disk whose directory syncs never finish from now on. */
async function aboutToRoll(flush: FlushMode): Promise<{ log: PartitionLog; disk: SimDisk }> {
  const disk = new SimDisk({ seed: 1, odds: { keptPercent: 0 } });
  await disk.makeDir('/data');
  await disk.syncDir('/');
  const busy: Disk = disk.process();
  const log = await new LogFixture(busy).open({ flush, segmentBytesMax: 1024 });
  appendTo(log, HALF_FULL);
  await log.flush();
  busy.syncDir = () => new Promise(() => {});
  return { log, disk };
}

/** The simulated disk runs in microtasks, so it is idle when this resolves. */
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('a roll while the name of the new segment is not durable', () => {
  it.each(['os', 'interval'] as const)(
    'does not delay appends with flush=%s, and kill -9 loses nothing',
    async (flush) => {
      const { log, disk } = await aboutToRoll(flush);
      appendTo(log, HALF_FULL);
      await settled();
      expect([log.segmentCount, log.durableEnd]).toEqual([2, 2]);
      disk.kill();
      expect((await new LogFixture(disk.process()).open()).endOffset).toBe(2);
      disk.crash();
      expect((await new LogFixture(disk.process()).open()).endOffset).toBe(2);
    },
  );

  it('acknowledges nothing in the new segment with group-commit', async () => {
    const { log } = await aboutToRoll('group-commit');
    appendTo(log, HALF_FULL);
    await settled();
    expect([log.segmentCount, log.durableEnd]).toEqual([2, 1]);
  });
});
