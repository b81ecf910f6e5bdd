import { JOB_STATES, type JobInfo, type JobLease, type JobState, type JobStats } from '@trunkline/jobs';
import { type Crc32c, asError } from '@trunkline/kernel';
import type { DecodedJobResult } from '@trunkline/protocol';
import { NamedHeaders, RecordBatch, RecordCursor } from '@trunkline/records';
import { KafkaError } from '../error.js';
import { type TopicPartition, nameOfPartition } from '../topic-partition.js';

/**
 * The record of a job. Its bytes are views of the response.
 *
 * @internal
 */
export interface ReceivedJobRecord {
  /** The topic. */
  readonly channel: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: ReadonlyMap<string, Uint8Array>;
}

/** @internal */
export interface ReceivedLease extends JobLease {
  readonly record: ReceivedJobRecord;
}

/** @internal */
export interface ReceivedJob extends JobInfo {
  readonly record?: ReceivedJobRecord;
  readonly result?: Uint8Array;
}

/** Throws KafkaError PROTOCOL_VIOLATION if the records do not match the leases. */
export function leasesOf(result: DecodedJobResult, at: TopicPartition, crc32c: Crc32c): ReceivedLease[] {
  const records = recordsOf(result, result.leases, at, crc32c);
  return result.leases.map(({ token, id, kind, history }, index) => ({
    token,
    id: id ?? undefined,
    kind,
    attempt: history?.attempt ?? 1,
    failures: history?.failures ?? undefined,
    crashes: history?.crashes ?? 0,
    isRestarted: history?.isRestarted ?? false,
    record: records[index]!,
  }));
}

/** The only record of a result, if it has one. */
export function recordOf(
  result: DecodedJobResult,
  offset: number,
  at: TopicPartition,
  crc32c: Crc32c,
): ReceivedJobRecord | undefined {
  if (result.records === null) return undefined;
  return recordsOf(result, [{ offset, timestampMs: result.value }], at, crc32c)[0];
}

export function jobOf({ result, ...job }: DecodedJobResult['jobs'][number]): ReceivedJob {
  const state = JOB_STATES[job.state];
  if (state === undefined) throw new KafkaError('PROTOCOL_VIOLATION', `a job has the unknown state ${job.state}`);
  const info = { ...job, state, id: job.id ?? undefined, progress: job.progress ?? undefined };
  return { ...info, error: job.error ?? undefined, ...(result !== null && { result }) };
}

export function statsOf({ stats }: DecodedJobResult): JobStats & { readonly workers: number } {
  if (stats === null) throw new KafkaError('PROTOCOL_VIOLATION', 'the result has no stats');
  const counts = Object.fromEntries(JOB_STATES.map((state, code) => [state, stats.counts[code] ?? 0]));
  return { ...stats, counts: counts as Record<JobState, number> };
}

function recordsOf(
  { records }: DecodedJobResult,
  positions: readonly { readonly offset: number; readonly timestampMs: number }[],
  at: TopicPartition,
  crc32c: Crc32c,
): ReceivedJobRecord[] {
  if (positions.length === 0) return [];
  try {
    if (records === null) throw new Error('they are missing');
    const batch = RecordBatch.parse(records, 0);
    if (!batch.checksumHolds(crc32c)) throw new Error('their checksum is wrong');
    const cursor = new RecordCursor(batch, batch.recordBytes(undefined));
    const { bytes } = cursor;
    return positions.map(({ offset, timestampMs }) => {
      if (!cursor.next()) throw new Error('some are missing');
      const { keyFrom, keyBytes, valueFrom, valueBytes } = cursor;
      return {
        channel: at.topic,
        partition: at.partition,
        offset,
        timestampMs,
        key: keyBytes < 0 ? null : bytes.subarray(keyFrom, keyFrom + keyBytes),
        value: valueBytes < 0 ? null : bytes.subarray(valueFrom, valueFrom + valueBytes),
        headers: new NamedHeaders(bytes, cursor.headersAt, cursor.end),
      };
    });
  } catch (cause) {
    const detail = `the records of jobs are unreadable: ${asError(cause).message}`;
    throw new KafkaError('PROTOCOL_VIOLATION', detail, { about: nameOfPartition(at), cause });
  }
}
