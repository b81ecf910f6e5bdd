import { describe, expect, it } from '@jest/globals';
import { BatchBuilder } from './batch-builder.js';
import { BATCH_HEADER_BYTES, RecordBatch } from './record-batch.js';

function build(): Uint8Array {
  const headers = [{ key: 'h', value: null }];
  return new BatchBuilder({ crc32c: () => 0 })
    .add({ value: new Uint8Array(3), timestampMs: 5000 })
    .add({ value: null, headers, timestampMs: 1000 })
    .build();
}

describe('the times of records', () => {
  it('are read without decoding headers', () => {
    const bytes = build();
    bytes[bytes.length - 4] = 0x7e; // The header count of the last record now says 63.
    const batch = RecordBatch.parse(bytes);
    expect(() => [...batch.records()]).toThrow('63 headers');
    expect([...batch.recordTimes()]).toEqual([
      { offset: 0, timestampMs: 5000 },
      { offset: 1, timestampMs: 1000 },
    ]);
  });

  it('end with an error at a record that does not fit in its batch', () => {
    const bytes = build();
    bytes[BATCH_HEADER_BYTES] = 0x7e;
    expect(() => [...RecordBatch.parse(bytes).recordTimes()]).toThrow('record 0 of the batch has an invalid size');
  });
});
