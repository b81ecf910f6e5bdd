import type { ClaimedJob, JobRecord, StoredJob } from '@trunkline/bus/engine';
import { type FailedAttempt, JOB_STATES, type JobError, type JobFailures } from '@trunkline/jobs';
import { invariant } from '@trunkline/kernel';
import { decodeBatch } from '../batch-codec.js';
import { readDelivery } from '../delivery.js';
import type { ValueReader } from '../value-reader.js';

// Decodes the results of the scripts, in which 0 stands for an absent value.

const VALUES_PER_SPAN = 6;
const FIRST_DELIVERY: LeaseHistory = { attempt: 1, crashes: 0, isRestarted: false, failures: undefined };

type LeaseHistory = Pick<ClaimedJob, 'attempt' | 'crashes' | 'isRestarted' | 'failures'>;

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

/** Reads the result of claim.lua. */
export function readClaimedJobs(reader: ValueReader, channel: string, partition: number): ClaimedJob[] {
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
    const { attempt, crashes, isRestarted, failures } = readHistory(reader);
    const records = reader.isAtInteger ? recordsAt(batches, reader.integer(), size) : readList(reader, readEntry);
    for (let at = 0; at < size; at++) {
      const record = records[at];
      if (record) jobs.push({ token: token + at, id: ids[at], kind, attempt, crashes, isRestarted, failures, record });
    }
  }
  return jobs;
}

/** Reads a stream entry. */
export function readRecord(reader: ValueReader, channel: string, partition: number, names: string[] = []): JobRecord {
  reader.count();
  const id = reader.text();
  const dash = id.indexOf('-');
  const at = { channel, partition, offset: Number(id.slice(0, dash)) - 1, timestampMs: Number(id.slice(dash + 1)) };
  return readDelivery(reader, reader.count(), at, names);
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
  const result = readOptional(reader, () => reader.string());
  const record = readOptional(reader, () => readRecord(reader, channel, partition));
  return { ...job, ...(result && { result }), ...(record && { record }) };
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
  return {
    attempt: reader.integer(),
    crashes: reader.integer(),
    isRestarted: reader.integer() === 1,
    failures: readOptional(reader, () => readFailures(reader)),
  };
}

function readFailures(reader: ValueReader): JobFailures {
  reader.count();
  return { count: reader.integer(), firstMs: reader.integer() };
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
