import { describe, expect, it } from '@jest/globals';
import { type ApiError, type Disk, offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/records';
import { LogFixture, SimDisk, appendTo } from '@trunkline/testing';
import type { PartitionLog } from './index.js';

const FIRST = '00000000000000000000';

/** Three segments of one record each, none in memory. The first is removed while `ask` waits for one of its files to open. */
async function besideRemoval<T>(suffix: string, ask: (log: PartitionLog) => Promise<T>) {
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
      await new Promise(setImmediate); // The removal goes as far as it can.
    }
    return open(path);
  };
  const answer = await ask(log).catch((reason: ApiError) => reason.code);
  await removal;
  expect(log.startOffset).toBe(1);
  return { answer, left: (await disk.list(log.dir)).filter((name) => name.startsWith(FIRST)) };
}

describe('while a segment is removed', () => {
  it.each(['.index', '.log'])('a read that opens its %s passes over nothing, and leaves no file', async (suffix) => {
    const { answer, left } = await besideRemoval(suffix, async (log) => {
      const { chunks } = await log.read(offset(0), offset(3), 1_000, true);
      return RecordBatch.parse(chunks[0]!).baseOffset;
    });
    expect([0, 'OFFSET_OUT_OF_RANGE']).toContain(answer);
    expect(left).toEqual([]);
  });

  it.each(['.timeindex', '.index', '.log'])('a search by time that opens its %s finds the first', async (suffix) => {
    const { answer, left } = await besideRemoval(
      suffix,
      async (log) => (await log.offsetForTime(0, offset(3)))?.offset,
    );
    expect([0, 1]).toContain(answer);
    expect(left).toEqual([]);
  });
});
