import type { JobRetry } from '@trunkline/bus';
import {
  HEADER,
  JOB_HEADER,
  type OutgoingMessage,
  jobHistoryHeader,
  type JobFields,
  jobHeaders,
} from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import type { SourceJob } from './source.js';

const ATTEMPTS_MAX = 100;
const BACKOFF_MS_MAX = 86_400_000;

/** The record that adds a job of BullMQ to a queue of the job store. */
export function importedRecord(queue: string, job: SourceJob, fields: JobFields, data: Uint8Array): OutgoingMessage {
  const headers = jobHeaders(queue, fields);
  headers.set(HEADER.contentType, utf8('application/json'));
  headers.set(HEADER.ceSpecVersion, utf8('1.0'));
  headers.set(HEADER.ceId, utf8(nodeRandom.uuid()));
  headers.set(HEADER.ceType, utf8(queue));
  headers.set(HEADER.ceSource, utf8('/bullmq'));
  // With it, the store skips the record even if the job has finished, as long as that job is retained.
  headers.set(JOB_HEADER.history, jobHistoryHeader({ enqueuedAtMs: job.createdAtMs }));
  const retry = retryOf(job);
  if (retry !== undefined) headers.set(HEADER.jobRetry, utf8(JSON.stringify(retry)));
  return { channel: queue, partition: 0, value: data, headers };
}

/** The attempts that remain, and a built-in backoff. Undefined if the job has no `attempts` option. */
function retryOf({ attempts, attemptsMade, backoff }: SourceJob): JobRetry | undefined {
  if (typeof attempts !== 'number' || attempts < 1) return undefined;
  const remaining = { attempts: Math.min(Math.max(Math.floor(attempts) - attemptsMade, 1), ATTEMPTS_MAX) };
  const { type, delay } = Object(backoff) as Readonly<Record<string, unknown>>;
  if (typeof delay !== 'number' || delay < 0 || (type !== 'fixed' && type !== 'exponential')) return remaining;
  const factor = type === 'fixed' ? 1 : 2;
  const firstMs = Math.min(delay * factor ** Math.min(attemptsMade, ATTEMPTS_MAX), BACKOFF_MS_MAX);
  return { ...remaining, backoff: { firstMs, maxMs: type === 'fixed' ? firstMs : BACKOFF_MS_MAX, factor } };
}
