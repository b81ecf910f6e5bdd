import { describe, expect, it } from '@jest/globals';
import { type ApiError, type Disk, offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/kafka-records';
import { LogFixture, SimDisk, appendTo } from '@trunkline/test-support';
import type { PartitionLog } from '../index.js';

const FIRST = '00000000000000000000';

/**
 * Creates three uncached segments of one record each, and removes the first while `query` is opening one of its files.
 */
async function duringRemoval<T>(suffix: string, query: (log: PartitionLog) => Promise<T>) {
  const disk: Disk = new SimDisk({ seed: 1 });
  const fixture = new LogFixture(disk);
  const written = await fixture.open({ segmentMs: 500 });
  for (const timestampMs of [1_000, 2_000, 3_000]) appendTo(written, [{ timestampMs }]);
  await written.close();
  const log = await fixture.open({}, { clean: true });
  for (let round = 0; round < 2; round++) await log.checkpoint(); // Idle segments close their files.
  const open = disk.open.bind(disk);
  let removal: Promise<void> | undefined;
  disk.open = async (path) => {
    if (path.endsWith(FIRST + suffix) && removal === undefined) {
      removal = log.advanceStartOffset(offset(1));
      await new Promise(setImmediate); // Let the removal proceed as far as it can.
    }
    return open(path);
  };
  const result = await query(log).catch((reason: ApiError) => reason.code);
  await removal;
  expect(log.startOffset).toBe(1);
  return { answer: result, left: (await disk.list(log.dir)).filter((name) => name.startsWith(FIRST)) };
}

describe('while a segment is removed', () => {
  it.each(['.index', '.log'])('a read that opens its %s skips no records, and leaves no file', async (suffix) => {
    const { answer: result, left } = await duringRemoval(suffix, async (log) => {
      const { chunks } = await log.read(offset(0), offset(3), 1_000, true);
      return RecordBatch.parse(chunks[0]!).baseOffset;
    });
    expect([0, 'OFFSET_OUT_OF_RANGE']).toContain(result);
    expect(left).toEqual([]);
  });

  it.each(['.timeindex', '.index', '.log'])(
    'a lookup by time that opens its %s finds the first record',
    async (suffix) => {
      const { answer: result, left } = await duringRemoval(
        suffix,
        async (log) => (await log.offsetForTime(0, offset(3)))?.offset,
      );
      expect([0, 1]).toContain(result);
      expect(left).toEqual([]);
    },
  );
});
