import type { MachineJob } from '@trunkline/jobs';
import { ApiError, fromUtf8, utf8 } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { JobJournal } from './job-journal.js';
import { decodeResult, encodeResult } from './queue-records.js';
import type { RecordReader } from './record-reader.js';

// A value is a job's result, stack trace or item of output. The machine has either its bytes or the offset of its record.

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

/** A whole backlog can fail in one outage, so the machine keeps only the offset of a stack trace. */
export function storeStack(journal: Pick<JobJournal, 'appendRecord'>, stack: string): number {
  return journal.appendRecord(encodeResult(utf8(stack)));
}

/** An unreadable stack trace is undefined, because it must not hide its job. */
export async function readStacks(reader: RecordReader, jobs: readonly MachineJob[]): Promise<(string | undefined)[]> {
  const handles = jobs.map(({ stack }) => stack).filter((stack) => typeof stack === 'number');
  const found = await reader.read(handles, (record) => fromUtf8(decodeResult(record)));
  let next = 0;
  return jobs.map(({ stack }) => (typeof stack === 'number' ? found[next++] : stack));
}
