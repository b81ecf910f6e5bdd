import { ApiError } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { JobJournal } from './job-journal.js';
import { decodeResult, encodeResult } from './queue-records.js';
import type { RecordReader } from './record-reader.js';

// A value is a job's result or an item of its output. The machine has either its bytes or the offset of its record.

/** A larger value is a record of its own, so that it stays out of memory and out of snapshots. */
export const INLINE_BYTES_MAX = 256;

/** Copies a value, into memory or into the log. */
export function storeValue(
  journal: Pick<JobJournal, 'appendRecord'>,
  value: Uint8Array,
  inlineBytesMax: number = INLINE_BYTES_MAX,
): Uint8Array | number {
  return value.length > inlineBytesMax ? journal.appendRecord(encodeResult(value)) : new Uint8Array(value);
}

/** Resolves with undefined if retention has deleted a record. Rejects with KAFKA_STORAGE_ERROR if one is unreadable. */
export async function readValues(
  reader: RecordReader,
  partition: Partition,
  values: readonly (Uint8Array | number)[],
): Promise<Uint8Array[] | undefined> {
  const handles = values.filter((value) => typeof value === 'number');
  const found = handles.length === 0 ? [] : await reader.read(handles, decodeResult);
  const missing = handles[found.indexOf(undefined)];
  if (missing === undefined) {
    let next = 0;
    return values.map((value) => (typeof value === 'number' ? found[next++]! : value));
  }
  if (missing < partition.log.startOffset) return undefined;
  throw new ApiError(
    'KAFKA_STORAGE_ERROR',
    `the result or output at offset ${missing} of ${partition.name} is unreadable`,
  );
}
