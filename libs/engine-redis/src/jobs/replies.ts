import type { ClaimedJob, JobRecord, JobReport, Page, StoredJob } from '@trunkline/bus/engine';
import {
  type FailedAttempt,
  JOB_STATES,
  type JobError,
  type JobFailures,
  type JobState,
  type LetterPosition,
} from '@trunkline/job-store';
import { invariant } from '@trunkline/kernel';
import { decodeBatch } from '../batch-codec.js';
import { readRecord } from '../delivery.js';
import type { ValueReader } from '../message-pack.js';

// Decodes the results of the scripts, in which 0 stands for an absent value.

const VALUES_PER_SPAN = 6;
const FIRST_DELIVERY: LeaseHistory = { starts: 1, attempt: 1, crashes: 0, isRestarted: false, failures: undefined };

type LeaseHistory = Pick<
  ClaimedJob,
  'starts' | 'attempt' | 'crashes' | 'isRestarted' | 'failures' | 'checkpoint' | 'dueAtMs'
>;

export function readList<T>(reader: ValueReader, read: () => T): T[] {
  const values: T[] = [];
  for (let left = reader.count(); left > 0; left--) values.push(read());
  return values;
}

export function readOptional<T>(reader: ValueReader, read: () => T): T | undefined {
  if (!reader.isAtInteger) return read();
  reader.integer();
  return undefined;
}

/** Reads the result of read_tenants.lua or read_sets.lua. */
export function readPage<T>(reader: ValueReader, read: (reader: ValueReader) => T): Page<T> {
  reader.count();
  const items = readList(reader, () => readOptional(reader, () => read(reader))).filter((item) => item !== undefined);
  return { items, hasMore: reader.integer() === 1 };
}

/** Reads a count for each state, in their order. */
export function readCounts(reader: ValueReader): Record<JobState, number> {
  const counts = readList(reader, () => reader.integer());
  return Object.fromEntries(counts.map((count, code) => [JOB_STATES[code], count])) as Record<JobState, number>;
}

/** Reads the result of claim.lua. */
export function readClaimedJobs(
  reader: ValueReader,
  channel: string,
  partition: number,
  onDeleted: () => void,
): ClaimedJob[] {
  reader.count();
  const batches = readList(reader, () => readBatch(reader, channel, partition));
  const jobs: ClaimedJob[] = [];
  const names: string[] = [];
  const readEntry = (): JobRecord | undefined =>
    readOptional(reader, () => readRecord(reader, channel, partition, names));
  let kind = '';
  for (let left = reader.count() / VALUES_PER_SPAN; left > 0; left--) {
    const token = reader.integer();
    const size = reader.integer();
    const ids = readList(reader, () => reader.text() || undefined);
    kind = reader.text(kind);
    const history = readHistory(reader);
    const { starts, attempt, crashes, isRestarted, failures } = history;
    const records = reader.isAtInteger ? recordsAt(batches, reader.integer(), size) : readList(reader, readEntry);
    for (let at = 0; at < size; at++) {
      const record = records[at];
      if (record === undefined) {
        onDeleted();
        continue;
      }
      const job = { token: token + at, id: ids[at], kind, starts, attempt, crashes, isRestarted, failures, record };
      jobs.push(history === FIRST_DELIVERY ? job : { ...job, ...history });
    }
  }
  return jobs;
}

/** Reads the result of `describe` in reading.lua. */
export function readJob(reader: ValueReader, channel: string, partition = 0): StoredJob {
  reader.count();
  const job = {
    offset: reader.integer(),
    id: reader.text() || undefined,
    state: JOB_STATES[reader.integer()]!,
    priority: reader.integer(),
    kind: reader.text(),
    starts: reader.integer(),
    enqueuedAtMs: reader.integer(),
    dueAtMs: reader.integer(),
    startedAtMs: reader.integer(),
    finishedAtMs: reader.integer(),
    progress: readOptional(reader, () => reader.text()),
    error: readOptional(reader, () => readError(reader)),
    failedAttempts: readList(reader, () => readFailedAttempt(reader)),
  };
  const tenant = readOptional(reader, () => reader.text());
  const set = readOptional(reader, () => reader.text());
  const result = readOptional(reader, () => reader.string());
  const record = readOptional(reader, () => readRecord(reader, channel, partition));
  const [retryAtMs, maxAttempts] = [reader.integer(), reader.integer()];
  const stack = readOptional(reader, () => reader.text());
  const letter = readOptional(reader, () => readLetter(reader));
  return {
    ...job,
    ...(tenant && { tenant }),
    ...(set && { set }),
    ...(result && { result }),
    ...(record && { record }),
    ...(retryAtMs > 0 && { retryAtMs }),
    ...(maxAttempts > 0 && { maxAttempts }),
    ...(stack && { stack }),
    ...(letter && { letter }),
  };
}

/** Reads a report of watch.lua. */
export function readReport(reader: ValueReader, channel: string): JobReport {
  reader.count();
  const job = readJob(reader, channel);
  const outputs = readList(reader, () => {
    const item = reader.string();
    return { attempt: item.readUInt32BE(), value: item.subarray(4) };
  });
  return { job, outputs, outputCount: reader.integer() };
}

function readBatch(reader: ValueReader, channel: string, partition: number): readonly JobRecord[] {
  reader.count();
  const [offset, count, timestampMs] = [reader.integer(), reader.integer(), reader.integer()];
  return decodeBatch(reader.string(), count, { channel, partition, offset, timestampMs });
}

function recordsAt(batches: readonly (readonly JobRecord[])[], offset: number, count: number): readonly JobRecord[] {
  const batch = batches.findLast(([first]) => first!.offset <= offset) ?? [];
  const from = offset - (batch[0]?.offset ?? 0);
  invariant(from + count <= batch.length, 'a claim includes the batches that it refers to');
  return batch.slice(from, from + count);
}

function readHistory(reader: ValueReader): LeaseHistory {
  if (reader.isAtInteger) {
    reader.integer();
    return FIRST_DELIVERY;
  }
  reader.count();
  const history = {
    starts: reader.integer(),
    attempt: reader.integer(),
    crashes: reader.integer(),
    isRestarted: reader.integer() === 1,
    failures: readOptional(reader, () => readFailures(reader)),
  };
  const checkpoint = readOptional(reader, () => reader.text());
  const dueAtMs = reader.isAtInteger ? reader.integer() : void reader.skip();
  return { ...history, ...(checkpoint !== undefined && { checkpoint }), ...(dueAtMs !== undefined && { dueAtMs }) };
}

function readFailures(reader: ValueReader): JobFailures {
  reader.count();
  return { count: reader.integer(), firstMs: reader.integer() };
}

function readLetter(reader: ValueReader): LetterPosition {
  reader.count();
  return { offset: reader.integer(), timestampMs: reader.integer() };
}

function readError(reader: ValueReader): JobError {
  reader.count();
  return { code: reader.text(), text: reader.text() };
}

function readFailedAttempt(reader: ValueReader): FailedAttempt {
  reader.count();
  return {
    attempt: reader.integer(),
    startedAtMs: reader.integer(),
    failedAtMs: reader.integer(),
    error: readError(reader),
  };
}
