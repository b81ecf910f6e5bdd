import { ApiError } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/kafka-records';

/** Reads the header of a produced batch before its validation, which reports a malformed one. */
export function tryParseBatch(records: Uint8Array): RecordBatch | undefined {
  try {
    return RecordBatch.parse(records);
  } catch (reason) {
    if (reason instanceof ApiError) return undefined;
    throw reason;
  }
}
