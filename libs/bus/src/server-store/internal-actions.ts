import { JOB_HEADER, type JobSettlement } from '@trunkline/jobs';
import { type Clock, utf8 } from '@trunkline/kernel';
import { isTracked } from '../core/contract.js';
import { TrunklineError } from '../core/error.js';
import { HEADER } from '../core/headers.js';
import type { ClaimedJob, StoredQueue } from '../core/job-store.js';
import { headerText } from '../core/message.js';
import type { AnyQueue } from '../queues/queue-store.js';
import type { PreparedMessage } from '../send/message-builder.js';
import { SCHEDULE_PREFIX, SEAL_PREFIX, carriedJob } from './internal-record.js';
import { storedRecurrence } from './stored-recurrence.js';

export interface InternalActionDependencies {
  readonly clock: Clock;
  readonly queue: AnyQueue;
  readonly stored: StoredQueue;
  /** Sends a job to this queue. */
  readonly sendRun: (job: PreparedMessage) => Promise<void>;
  /** Sends a job to the queue that it was built for. */
  readonly sendFinal: (job: PreparedMessage) => Promise<void>;
}

/** Sends the job that an internal job carries, and resolves with how its lease ends. */
export async function runInternalJob(deps: InternalActionDependencies, job: ClaimedJob): Promise<JobSettlement> {
  const { id = '', token, record } = job;
  if (id.startsWith(SCHEDULE_PREFIX)) return await runSchedule(deps, job, id.slice(SCHEDULE_PREFIX.length));
  if (!id.startsWith(SEAL_PREFIX)) throw new TrunklineError('UNSUPPORTED', 'this release does not know its type');
  const { message, delayMs, dueAtMs = delayMs && Math.ceil(deps.clock.nowMs() + delayMs) } = carriedJob(record);
  await deps.sendFinal(dueAtMs ? { message, dueAtMs } : { message });
  return { token, kind: 'complete' };
}

/** For logs and health. */
export function internalJobName(id: string): string {
  if (id.startsWith(SCHEDULE_PREFIX)) return `the run of schedule ${JSON.stringify(id.slice(SCHEDULE_PREFIX.length))}`;
  if (id.startsWith(SEAL_PREFIX)) return `the final job of set ${JSON.stringify(id.slice(SEAL_PREFIX.length))}`;
  return `the internal job ${JSON.stringify(id)}`;
}

async function runSchedule(
  { clock, queue, stored, sendRun }: InternalActionDependencies,
  { token, record, dueAtMs = 0, attempt, crashes }: ClaimedJob,
  scheduleId: string,
): Promise<JobSettlement> {
  const { message, recurrence } = carriedJob(record);
  const nextMs = storedRecurrence(recurrence).next(Math.max(dueAtMs, clock.nowMs()));
  const id = `${scheduleId}@${dueAtMs}`;
  const headers = new Map(message.headers)
    .set(HEADER.ceId, utf8(`${headerText(message.headers, HEADER.ceId)}@${dueAtMs}`))
    .set(HEADER.ceTime, utf8(new Date(dueAtMs).toISOString()));
  if (isTracked(queue)) headers.set(JOB_HEADER.id, utf8(id));
  // The store would accept the id again if the run has finished since an earlier lease sent it.
  const wasSent = isTracked(queue) && attempt + crashes > 1 && (await stored.lookup(id)) !== undefined;
  if (!wasSent) await sendRun({ message: { ...message, headers } });
  return nextMs === undefined ? { token, kind: 'complete' } : { token, kind: 'repeat', dueAtMs: nextMs };
}
