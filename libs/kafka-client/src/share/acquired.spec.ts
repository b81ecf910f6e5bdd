import { describe, expect, it } from '@jest/globals';
import type { Offset } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { RecordBatch, buildBatch, buildEndTransactionMarker } from '@trunkline/kafka-records';
import { AcquiredRecords, acquiredRanges, type AcquiredRange } from './acquired.js';
import { ACKNOWLEDGE_NAMES } from './share-record.js';

function batch(baseOffset: number, values: readonly string[], type?: 'gzip'): Uint8Array {
  const records = values.map((value) => ({ key: null, value: new TextEncoder().encode(value), timestampMs: 1 }));
  const bytes = buildBatch(records, {
    crc32c,
    ...(type !== undefined && { compression: type, codecs: compression }),
  });
  RecordBatch.parse(bytes).assign(baseOffset as Offset, 0 as never);
  return bytes;
}

function marker(baseOffset: number): Uint8Array {
  const options = { crc32c, producerId: 1n, producerEpoch: 0 };
  const bytes = buildEndTransactionMarker({ type: 'COMMIT', coordinatorEpoch: 0 }, 1, options);
  RecordBatch.parse(bytes).assign(baseOffset as Offset, 0 as never);
  return bytes;
}

/** Returns a log of the records with their delivery counts, the skipped ranges and the error codes. */
function walk(batches: readonly Uint8Array[], ranges: readonly AcquiredRange[], bytesMax = 1_000_000): string[] {
  const log: string[] = [];
  const bytes = new Uint8Array(Buffer.concat(batches));
  const options = { crc32c, compression, maxBatchBytes: bytesMax };
  const acquired = new AcquiredRecords(bytes, ranges, options, (first, last, type) => {
    log.push(`${ACKNOWLEDGE_NAMES[type as 0]} ${first}-${last}`);
  });
  while (!acquired.isDone) {
    try {
      const next = acquired.next();
      if (next !== undefined) log.push(`${next.record.offset}:${next.deliveryCount}`);
    } catch (reason) {
      log.push(Reflect.get(Object(reason), 'code') as string);
    }
  }
  return log;
}

const range = (firstOffset: number, lastOffset: number, deliveryCount = 1): AcquiredRange => ({
  firstOffset,
  lastOffset,
  deliveryCount,
});

describe('acquired records', () => {
  it('include only acquired offsets, with the delivery count of their range', () => {
    expect(walk([batch(0, ['a', 'b', 'c', 'd'])], [range(1, 1, 3), range(3, 3, 1)])).toEqual(['1:3', '3:1']);
  });

  it('report control batches as gaps', () => {
    expect(walk([batch(0, ['a']), marker(1), batch(2, ['b'])], [range(0, 2)])).toEqual(['0:1', 'gap 1-1', '2:1']);
  });

  it('report compacted offsets as gaps, at any position', () => {
    expect(walk([batch(5, ['a'])], [range(3, 8)])).toEqual(['gap 3-4', '5:1', 'gap 6-8']);
  });

  it('report everything as a gap if there are no batches', () => {
    expect(walk([], [range(3, 4), range(6, 2 ** 50)])).toEqual(['gap 3-4', `gap 6-${2 ** 50}`]);
  });

  it('release a batch with a checksum mismatch and continue after it', () => {
    const broken = batch(2, ['c', 'd']);
    broken[broken.length - 1]! ^= 1;
    const log = walk([batch(0, ['a', 'b']), broken, batch(4, ['e'])], [range(0, 4)]);
    expect(log).toEqual(['0:1', '1:1', 'release 2-3', 'CORRUPT_MESSAGE', '4:1']);
  });

  it('release everything after an invalid batch header', () => {
    const broken = batch(1, ['b']);
    broken[16] = 9;
    expect(walk([batch(0, ['a']), broken], [range(0, 7)])).toEqual(['0:1', 'release 1-7', 'CORRUPT_MESSAGE']);
  });

  it('release a batch that exceeds the decompression limit', () => {
    const bomb = batch(0, ['x'.repeat(1_000_000)], 'gzip');
    expect(walk([bomb, batch(1, ['b'])], [range(0, 1)], 10_000)).toEqual(['release 0-0', 'MESSAGE_TOO_LARGE', '1:1']);
  });

  it('skip batches before the first acquired offset without reading them', () => {
    const broken = batch(0, ['a']);
    broken[broken.length - 1]! ^= 1;
    expect(walk([broken, batch(1, ['b'])], [range(1, 1)])).toEqual(['1:1']);
  });

  it('release the undelivered records on request', () => {
    const log: string[] = [];
    const options = { crc32c, compression, maxBatchBytes: 1_000 };
    const ranges = [range(0, 2), range(5, 5)];
    const acquired = new AcquiredRecords(batch(0, ['a', 'b', 'c']), ranges, options, (first, last) => {
      log.push(`${first}-${last}`);
    });
    acquired.next();
    acquired.release();
    expect(log).toEqual(['1-2', '5-5']);
    expect(acquired.isDone).toBe(true);
  });

  it.each([
    ['an inverted range', [[5n, 4n]]],
    [
      'overlapping ranges',
      [
        [0n, 4n],
        [4n, 6n],
      ],
    ],
    [
      'unordered ranges',
      [
        [7n, 8n],
        [0n, 1n],
      ],
    ],
    ['a negative offset', [[-1n, 4n]]],
    ['an impossible offset', [[0n, 2n ** 62n]]],
  ])('are rejected with %s', (_what, ranges) => {
    const log = ranges.map(([first, last]) => ({ firstOffset: first!, lastOffset: last!, deliveryCount: 1 }));
    expect(() => acquiredRanges(log, 'topic t/0')).toThrow(/PROTOCOL_VIOLATION.*t\/0/);
  });
});
