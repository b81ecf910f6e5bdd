import {
  type MachineJob,
  type MachineOutput,
  type MachineReport,
  noteHandles,
  resolveNotes,
  unpackOutput,
} from '@trunkline/job-store';
import { ApiError, fromUtf8, utf8 } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { JobJournal } from './job-journal.js';
import { decodeResult, encodeResult } from './queue-records.js';
import type { RecordReader } from './record-reader.js';

// A value is a job's result, stack trace or item of output, or anything that was offloaded. The machine has either its
// bytes or the offset of its record.

/** A larger value is a record of its own, so that it stays out of memory and out of snapshots. */
export const INLINE_BYTES_MAX = 256;

/** Copies a value, into memory or into the log. */
export function storeValue(journal: Pick<JobJournal, 'appendRecord'>, value: Uint8Array): Uint8Array | number {
  return value.length > INLINE_BYTES_MAX ? journal.appendRecord(encodeResult(value)) : new Uint8Array(value);
}

/** Resolves with undefined if retention has deleted a record. Rejects with KAFKA_STORAGE_ERROR if one is unreadable. */
async function readValues(
  reader: RecordReader,
  partition: Partition,
  handles: readonly number[],
): Promise<Uint8Array[] | undefined> {
  const found = handles.length === 0 ? [] : await reader.read(handles, decodeResult);
  const missing = handles[found.indexOf(undefined)];
  if (missing === undefined) return found as Uint8Array[];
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

/** The values of handles. One that is unreadable or deleted is undefined. */
export async function readByHandle(
  reader: RecordReader,
  handles: readonly number[],
): Promise<ReadonlyMap<number, Uint8Array | undefined>> {
  const found = await reader.read(handles, decodeResult);
  return new Map(handles.map((handle, at) => [handle, found[at]]));
}

/** An unreadable stack trace is undefined, because it must not hide its job. */
export async function readStacks(reader: RecordReader, jobs: readonly MachineJob[]): Promise<(string | undefined)[]> {
  const handles = jobs.map(({ stack }) => stack).filter((stack) => typeof stack === 'number');
  const found = await reader.read(handles, (record) => fromUtf8(decodeResult(record)));
  let next = 0;
  return jobs.map(({ stack }) => (typeof stack === 'number' ? found[next++] : stack));
}

export async function readNotes(reader: RecordReader, jobs: readonly MachineJob[]): Promise<MachineJob[]> {
  const values = await readByHandle(
    reader,
    jobs.flatMap(({ offloaded }) => noteHandles(offloaded)),
  );
  return jobs.map((job) => (job.offloaded === undefined ? job : { ...job, ...resolveNotes(job.offloaded, values) }));
}

/** A report without handles. */
export interface ResolvedReport {
  readonly job: MachineJob;
  readonly result: Uint8Array | undefined;
  readonly outputs: readonly { readonly attempt: number; readonly value: Uint8Array }[];
}

/** Resolves and rejects like {@link readValues}. */
export async function readReport(
  reader: RecordReader,
  partition: Partition,
  { job, outputs }: Pick<MachineReport, 'job' | 'outputs'>,
): Promise<ResolvedReport | undefined> {
  if (noteHandles(job.offloaded).some((handle) => handle < partition.log.startOffset)) return undefined;
  const handles = [
    ...new Set([job.result, ...outputs.map(({ value }) => value)].filter((value) => typeof value === 'number')),
  ];
  const [values, [resolved]] = await Promise.all([readValues(reader, partition, handles), readNotes(reader, [job])]);
  if (values === undefined) return undefined;
  const byHandle = new Map(handles.map((handle, at) => [handle, values[at]!]));
  const ranges = new Map<number, ReturnType<typeof unpackOutput>>();
  const bytesOf = ({ value, indexInRange }: MachineOutput): Uint8Array => {
    if (typeof value !== 'number') return value;
    if (indexInRange === undefined) return byHandle.get(value)!;
    if (!ranges.has(value)) ranges.set(value, unpackOutput(byHandle.get(value)!));
    return ranges.get(value)![indexInRange]!.value as Uint8Array;
  };
  return {
    job: resolved!,
    result: typeof job.result === 'number' ? byHandle.get(job.result) : job.result,
    outputs: outputs.map((output) => ({ attempt: output.attempt, value: bytesOf(output) })),
  };
}
