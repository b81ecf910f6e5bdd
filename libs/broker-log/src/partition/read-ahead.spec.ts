import { describe, expect, it } from '@jest/globals';
import { offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/kafka-records';
import { LogFixture, ManualClock, appendTo } from '@trunkline/test-support';
import { ReadAhead } from './read-ahead.js';

const CHUNK = 200_000;

/** A log in which every offset is one chunk. */
function fakeLog(readAhead: ReadAhead) {
  const log = {
    diskReads: [] as number[],
    failsAt: -1,
    read: (from: number, more = {}) =>
      readAhead.read(log, { from, until: 100, bytesMax: CHUNK, atLeastOne: true, ...more }, async (range) => {
        log.diskReads.push(range.from);
        if (range.from === log.failsAt) throw new Error('damaged');
        return { chunks: [], sizeBytes: range.bytesMax, nextOffset: offset(range.from + 1) };
      }),
  };
  return log;
}

describe('ReadAhead', () => {
  it('starts after two consecutive reads, and reads each chunk once', async () => {
    const log = fakeLog(new ReadAhead(new ManualClock()));
    for (const from of [50, 0]) await log.read(from);
    expect(log.diskReads).toEqual([50, 0]);
    for (const from of [1, 2, 3]) expect((await log.read(from)).nextOffset).toBe(from + 1);
    expect(log.diskReads).toEqual([50, 0, 1, 2, 3, 4]);
  });

  it('does not return more than the reader asks for', async () => {
    const log = fakeLog(new ReadAhead(new ManualClock()));
    for (const from of [0, 1]) await log.read(from);
    expect((await log.read(2, { bytesMax: 1_000 })).sizeBytes).toBe(1_000);
  });

  it('gives an error only to the reader that reaches it', async () => {
    const log = fakeLog(new ReadAhead(new ManualClock()));
    log.failsAt = 2;
    for (const from of [0, 1]) await log.read(from);
    await expect(log.read(2)).rejects.toThrow('damaged');
  });

  it('stays within its memory limit, and takes it back from a reader that left', async () => {
    const clock = new ManualClock();
    const readAhead = new ReadAhead(clock, CHUNK);
    const [first, second] = [fakeLog(readAhead), fakeLog(readAhead)];
    for (const log of [first, second]) for (const from of [0, 1]) await log.read(from);
    expect(second.diskReads).toEqual([0, 1]);
    clock.advance(2_000);
    await second.read(2);
    expect(second.diskReads).toEqual([0, 1, 2, 3]);
  });

  it('never returns records that were truncated after it read them', async () => {
    const fixture = new LogFixture();
    const log = await fixture.open({}, { readAhead: new ReadAhead(fixture.clock), tailBytesMax: 0 });
    const read = (from: number) => log.read(offset(from), offset(4), CHUNK + 1_000, true);
    for (let count = 0; count < 4; count++) appendTo(log, [{ value: new Uint8Array(CHUNK), timestampMs: 1 }]);
    for (const from of [0, 1]) await read(from);
    await new Promise(setImmediate);
    await log.truncateTo(offset(2));
    appendTo(log, [{ value: new Uint8Array(CHUNK), timestampMs: 2 }]);
    expect(RecordBatch.parse((await read(2)).chunks[0]!).maxTimestamp).toBe(2);
  });
});
