import { JOB_HEADER, JOB_LIMITS } from '@trunkline/jobs';
import { utf8 } from '@trunkline/kernel';
import { highChannel } from '../core/channels.js';
import type { OutgoingMessage } from '../core/engine.js';
import { HEADER, headerNumber } from '../core/headers.js';
import { HIGH_DEDUPE_PREFIX } from '../core/queue-moves.js';
import type { TrackedEnqueueOptions } from '../core/send-options.js';
import type { AnyQueue } from '../queues/queue-store.js';
import type { PreparedMessage } from '../send/message-builder.js';

const HIGHEST_PRIORITY = utf8('1');

export interface RecordOptions {
  /** The queue's contract, if this process knows it. */
  readonly queue?: AnyQueue | undefined;
  readonly ifExists?: TrackedEnqueueOptions['ifExists'];
  readonly nowMs: number;
}

/** The record that adds a job to the queue `channel` of a job store. A high-priority job is built for `<queue>.high`. */
export function jobRecord(
  channel: string,
  { message, dueAtMs }: PreparedMessage,
  { queue, ifExists = 'skip', nowMs }: RecordOptions,
): OutgoingMessage {
  const isHigh = message.channel !== channel && message.channel === highChannel(channel);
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
  if (!isHigh && !isDelayed && ifExists === 'skip') return record;
  const headers = new Map(message.headers);
  if (ifExists !== 'skip') headers.set(JOB_HEADER.ifExists, utf8(ifExists));
  if (isDelayed) {
    headers.set(JOB_HEADER.dueAt, utf8(String(Math.ceil(dueAtMs))));
    headers.set(HEADER.delayFor, utf8(channel)); // A worker that owns partitions moves such a job to its delay log.
  }
  if (isHigh) headers.set(JOB_HEADER.priority, HIGHEST_PRIORITY);
  record.headers = headers;
  return record;
}

/** A dead letter names the partition that it came from, which the log-based store may have chosen by its key. */
function belongsInFirstPartition({ partition, headers }: OutgoingMessage, queue: AnyQueue | undefined): boolean {
  return queue === undefined ? partition === undefined || headers.has(HEADER.jobId) : !isRoutedByKey(queue);
}

/**
 * Ids, priorities and `maxWaiting` need one partition. Other queues use all the partitions that they name. A worker that owns
 * partitions may take such a queue over without its senders noticing, and a key must then stay in its partition.
 */
export function isRoutedByKey(
  queue:
    | {
        readonly partitions?: number | undefined;
        readonly priorities: boolean;
        readonly tracked?: boolean;
        readonly maxWaiting?: number | undefined;
      }
    | undefined,
): boolean {
  if (queue === undefined || (queue.partitions ?? 1) <= 1) return false;
  return !queue.priorities && queue.tracked !== true && queue.maxWaiting === undefined;
}
