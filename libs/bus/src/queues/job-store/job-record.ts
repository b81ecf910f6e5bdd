import { JOB_HEADER, JOB_LIMITS } from '@trunkline/job-store';
import { channelFor, utf8 } from '@trunkline/kernel';
import { isTracked, needsOnePartition } from '../../core/contracts/contract.js';
import { asOrdinaryJob } from '../../core/jobs/job-names.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { latestDueAtMs } from '../../core/messages/expiry.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { HIGH_DEDUPE_PREFIX } from '../../core/port/queue-moves.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import { dropsFinishedJobs, dropsJobsSoon } from '../tracked/job-retention.js';
import type { AnyQueue } from '../queue-backend.js';
import type { PreparedMessage } from '../../pipeline/send/message-builder.js';

const HIGHEST_PRIORITY = utf8('1');
const AWAITED = utf8('1');
const AWAITED_COPY = utf8('copy');

export interface RecordOptions {
  /** The queue's contract, if this process knows it. */
  readonly queue?: AnyQueue | undefined;
  readonly ifExists?: TrackedEnqueueOptions['ifExists'];
  readonly nowMs: number;
}

/** The record that adds a job to the queue `channel` of a job store. A high-priority job is built for `<queue>.high`. */
export function jobRecord(
  channel: string,
  { message: given, dueAtMs }: PreparedMessage,
  { queue, ifExists = 'skip', nowMs }: RecordOptions,
): OutgoingMessage {
  const message = asOrdinaryJob(given);
  const isHigh = message.channel !== channel && message.channel === channelFor(channel, 'high');
  const isDelayed = dueAtMs !== undefined && dueAtMs > nowMs;
  const record = { ...message, channel };
  if (isHigh || belongsInFirstPartition(message, queue)) record.partition = 0;
  if (message.dedupe !== undefined) {
    // Each priority has its own windows, marked by one prefix for each level.
    const level = isHigh
      ? 1
      : Math.min(headerNumber(message.headers, JOB_HEADER.priority) ?? 0, JOB_LIMITS.priorityLevels);
    if (level > 0) record.dedupe = { ...message.dedupe, id: HIGH_DEDUPE_PREFIX.repeat(level) + message.dedupe.id };
  }
  const awaited = awaitedHeader(queue, ifExists);
  if (!isHigh && !isDelayed && awaited === undefined && ifExists === 'skip') return record;
  const headers = new Map(message.headers);
  if (ifExists !== 'skip') headers.set(JOB_HEADER.ifExists, utf8(ifExists));
  if (isDelayed) {
    headers.set(JOB_HEADER.dueAt, utf8(String(Math.ceil(Math.min(dueAtMs, latestDueAtMs(headers))))));
    headers.set(HEADER.delayFor, utf8(channel)); // A worker that owns partitions moves such a job to its delay log.
  }
  if (isHigh) headers.set(JOB_HEADER.priority, HIGHEST_PRIORITY);
  if (awaited !== undefined) headers.set(JOB_HEADER.awaited, awaited);
  record.headers = headers;
  return record;
}

/**
 * A copy of the outcome costs Redis less than the job. If a queue drops its finished jobs, Redis still keeps the job
 * itself when the queue has a result or `ifExists` is `'after'`.
 */
export function awaitedHeader(
  queue: AnyQueue | undefined,
  ifExists: RecordOptions['ifExists'],
): Uint8Array | undefined {
  if (queue === undefined || !isTracked(queue) || !dropsJobsSoon(queue)) return undefined;
  return dropsFinishedJobs(queue) && (queue.result !== undefined || ifExists === 'after') ? AWAITED : AWAITED_COPY;
}

/**
 * A job with a key goes where any producer would put it, so that the key stays in one partition: a moved queue keeps its
 * partitions, and a worker that owns partitions may take a queue over without its senders noticing. A dead letter names
 * the partition that it came from.
 */
function belongsInFirstPartition({ key, partition, headers }: OutgoingMessage, queue: AnyQueue | undefined): boolean {
  if (headers.has(JOB_HEADER.tenant) || headers.has(JOB_HEADER.set)) return true;
  if (queue !== undefined) return needsOnePartition(queue) || (key === undefined && (queue.partitions ?? 1) <= 1);
  if (headers.has(HEADER.jobId) || headers.has(HEADER.firstPartition)) return true;
  return key === undefined && partition === undefined;
}
