import { describe, expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import * as fc from 'fast-check';
import { BatchBuilder, buildBatch, recordBytesMax, restamped } from './batch-builder.js';
import { BatchSlab } from './batch-slab.js';
import { BATCH_HEADER_BYTES, RecordBatch } from './record-batch.js';
import { RecordCursor } from './record-cursor.js';

const stamp = { producerId: 2n ** 53n + 1n, producerEpoch: 3, baseSequence: 2_147_483_647 };

describe('a builder', () => {
  it('stamps the batch when it is built', () => {
    const builder = new BatchBuilder({ crc32c });
    builder.append(null, utf8('a'), [], 5);
    const batch = RecordBatch.parse(builder.build(stamp));
    expect(batch).toMatchObject({ ...stamp, recordCount: 1, maxTimestamp: 5 });
    expect(batch.checksumHolds(crc32c)).toBe(true);
  });

  it('copies encoded records into the same batch as it builds from their fields', async () => {
    const field = fc.option(fc.uint8Array({ maxLength: 300, size: 'max' }));
    const headers = fc.array(fc.record({ key: fc.string(), value: field }), { maxLength: 3 });
    const record = fc.record({ key: field, value: field, headers, timestampMs: fc.nat(), isCopied: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(record, { minLength: 1, maxLength: 200, size: 'max' }), (records) => {
        const source = RecordBatch.parse(buildBatch(records, { crc32c }));
        const cursor = new RecordCursor(source, source.recordBytes(undefined));
        const builder = new BatchBuilder({ crc32c });
        for (const { isCopied, timestampMs } of records) {
          cursor.next();
          if (isCopied) builder.appendEncoded(cursor, timestampMs);
        }
        const copied = records.filter(({ isCopied }) => isCopied);
        expect(Buffer.compare(builder.build(), buildBatch(copied, { crc32c }))).toBe(0);
      }),
      { numRuns: 30 },
    );
  });

  it('restamps a built batch without changing the original bytes', () => {
    const builder = new BatchBuilder({ crc32c });
    builder.append(null, utf8('a'), [], 5);
    const first = builder.build(stamp);
    const before = new Uint8Array(first);
    const second = RecordBatch.parse(restamped(first, { producerId: 7n, producerEpoch: 4, baseSequence: 0 }, crc32c));
    expect(second).toMatchObject({ producerId: 7n, producerEpoch: 4, baseSequence: 0 });
    expect(second.checksumHolds(crc32c)).toBe(true);
    expect(first).toEqual(before);
  });

  it('never uses more than recordBytesMax for a record', async () => {
    const field = fc.option(fc.uint8Array({ maxLength: 300 }));
    const headers = fc.array(fc.record({ key: fc.string({ unit: 'grapheme', maxLength: 20 }), value: field }), {
      maxLength: 5,
    });
    await fc.assert(
      fc.property(field, field, headers, fc.nat(), (key, value, given, timestampMs) => {
        const builder = new BatchBuilder({ crc32c });
        builder.append(null, null, [], 0);
        const before = builder.sizeBytes;
        builder.append(key, value, given, timestampMs);
        expect(builder.sizeBytes - before).toBeLessThanOrEqual(recordBytesMax(key, value, given));
      }),
    );
  });
});

describe('a slab', () => {
  it('keeps concurrently built batches separate', () => {
    const slab = new BatchSlab();
    const values = Array.from({ length: 40 }, (_, n) => `${n}`.repeat(1 + (n % 7) * 300));
    const builders = values.map(() => new BatchBuilder({ crc32c, slab }));
    for (const [at, builder] of builders.entries()) {
      for (let times = 0; times <= at % 3; times++) builder.append(null, utf8(values[at]!), [], 1);
    }
    const batches = builders.map((builder) => RecordBatch.parse(builder.build()));
    for (const [at, batch] of batches.entries()) {
      expect(batch.checksumHolds(crc32c)).toBe(true);
      for (const { value } of batch.records()) expect(fromUtf8(value!)).toBe(values[at]);
    }
  });

  it('reuses the space that the last batch did not need', () => {
    const slab = new BatchSlab();
    const first = slab.keep(slab.take(512), 100);
    const second = slab.take(512);
    expect(second.byteOffset).toBe(first.byteOffset + 100);
  });

  it('does not reuse space before a later allocation', () => {
    const slab = new BatchSlab();
    const first = slab.take(512);
    const second = slab.take(512);
    slab.keep(first, BATCH_HEADER_BYTES);
    expect(slab.take(10).byteOffset).toBe(second.byteOffset + 512);
  });
});
