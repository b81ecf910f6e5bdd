import { ApiError, type Offset } from '@trunkline/kernel';
import type { RecordBase } from './record.js';
import { VarintReader } from './varint.js';

/** A record's position in the log and in time. */
export interface RecordTime {
  readonly offset: Offset;
  readonly timestampMs: number;
}

/**
 * Reads the offset and timestamp of each record, and skips keys, values and headers: a small compressed batch can hold
 * millions of headers. Throws ApiError CORRUPT_MESSAGE if a record does not fit in the batch.
 */
export function* readRecordTimes(
  bytes: Uint8Array,
  count: number,
  base: RecordBase,
): Generator<RecordTime, void, void> {
  const reader = new VarintReader(bytes, 0, bytes.byteLength);
  for (let index = 0; index < count; index++) {
    const size = reader.varint();
    const end = reader.at + size;
    reader.at += 1; // The attributes byte is unused.
    const timestampDelta = reader.varlong();
    const offsetDelta = reader.varint();
    if (reader.at > end || end > bytes.byteLength) {
      throw new ApiError('CORRUPT_MESSAGE', `record ${index} of the batch has an invalid size of ${size} bytes`);
    }
    reader.at = end;
    yield {
      offset: (base.baseOffset + offsetDelta) as Offset,
      timestampMs: base.appendTimeMs ?? base.baseTimestamp + timestampDelta,
    };
  }
}
