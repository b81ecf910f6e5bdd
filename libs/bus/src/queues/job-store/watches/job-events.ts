import { FINISHED_STATES, type JobSighting } from '@trunkline/job-store';
import type { Clock } from '@trunkline/kernel';
import { type DecoderSettings, decodePayload } from '../../../core/contracts/decoding.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { kindNameOf, otherKind } from '../../../core/contracts/job-kinds.js';
import type { JobReport, StoredJob } from '../../../core/port/job-store.js';
import { jobName, jobNotFound } from '../../tracked/job-errors.js';
import type { AnyTrackedQueue } from '../../tracked/job-types.js';
import type { JobEvent, QueueEvent } from '../../tracked/watch-types.js';
import { parsedProgress } from '../stored-job.js';
import type { UseQueue } from '../feature-access.js';
import { WatchKeepAlive } from './watch-keep-alive.js';

const NO_HEADERS = new Map<string, Uint8Array>();

export interface WatchedJob {
  readonly settings: DecoderSettings;
  readonly clock: Clock;
  readonly use: UseQueue;
  readonly queue: AnyTrackedQueue;
  readonly id: string;
}

/** A cursor is the offset of the job's record, and the number of items that the reader has. Throws `MISUSE`. */
export function parseCursor({ queue, id }: WatchedJob, after: unknown): JobSighting | undefined {
  if (after === undefined || after === '') return undefined;
  const [, offset, outputs] = (typeof after === 'string' && /^(\d{1,15})-(\d{1,9})$/.exec(after)) || [];
  if (offset === undefined) throw invalidCursor(queue.name, id);
  return { offset: Number(offset), outputs: Number(outputs) };
}

/** Every item of output, and the latest state and progress. The final state is the last event. */
export async function* jobEvents(
  watched: WatchedJob,
  from: JobSighting | undefined,
  signal: AbortSignal,
): AsyncGenerator<JobEvent, void, undefined> {
  const { queue, id } = watched;
  const stored = await watched.use(async (open) => (await open.order.earlierCalls(id), open.stored));
  const keepAlive = new WatchKeepAlive(watched.clock, stored, id, signal);
  let seen = from;
  do {
    const report = await stored.watch(id, seen, signal);
    if (report === undefined) throw jobNotFound(queue.name, id, queue.keepFinishedMs, queue.keepFinishedCount);
    keepAlive.start(report.job.offset);
    try {
      seen = yield* reportEvents(watched, report, seen);
    } finally {
      keepAlive.stop();
    }
  } while (seen !== undefined);
}

/** Returns what the watcher has then seen, or undefined after the final state. */
async function* reportEvents(
  watched: WatchedJob,
  report: JobReport,
  seen: JobSighting | undefined,
): AsyncGenerator<JobEvent, JobSighting | undefined, undefined> {
  const { queue, id } = watched;
  const { job, outputCount } = report;
  const { offset, state, starts, progress } = job;
  const before: JobSighting = seen?.offset === offset ? seen : { offset, outputs: 0 };
  if (before.outputs > outputCount) throw invalidCursor(queue.name, id);
  const isFinished = FINISHED_STATES.includes(state);
  if (!isFinished && (state !== before.state || starts !== before.starts)) yield stateEvent(job, before.outputs);
  yield* outputEvents(watched, report, before.outputs);
  const outputs = queue.output === undefined ? outputCount : before.outputs + report.outputs.length;
  const value = progress === before.progress && starts === before.starts ? undefined : parsedProgress(progress);
  if (value !== undefined) yield { type: 'progress', value, attempt: starts, cursor: `${offset}-${outputs}` };
  if (!isFinished || outputs < outputCount) return { offset, outputs, state, starts, progress };
  yield stateEvent(job, outputs);
  return undefined;
}

/** The states and progress of all jobs, from the first call of `next` on. */
export async function* queueEvents(use: UseQueue, signal: AbortSignal): AsyncGenerator<QueueEvent, void, undefined> {
  const stored = await use((open) => Promise.resolve(open.stored));
  for (let after: string | undefined; ;) {
    const { updates, cursor, hasGap } = await stored.updates(after, signal);
    if (hasGap) yield { type: 'gap' };
    for (const { id, kind, state, starts: attempt, progress } of updates) {
      const job = { id, ...(kind !== '' && { kind }), attempt };
      const value = parsedProgress(progress);
      yield value === undefined ? { ...job, type: 'state', value: state } : { ...job, type: 'progress', value };
    }
    after = cursor;
  }
}

async function* outputEvents(
  { queue, settings }: WatchedJob,
  { job: { kind, offset }, outputs }: JobReport,
  earlier: number,
): AsyncGenerator<JobEvent, void, undefined> {
  if (queue.output === undefined || outputs.length === 0) return;
  if (kind !== kindNameOf(queue)) throw new TrunklineError('MISUSE', otherKind(queue, kind));
  const record = { channel: queue.name, partition: 0, offset, timestampMs: 0, key: null, headers: NO_HEADERS };
  for (const [at, item] of outputs.entries()) {
    const value = await decodePayload(queue.output, { ...record, ...item }, settings);
    yield { type: 'output', value, attempt: item.attempt, cursor: `${offset}-${earlier + at + 1}` };
  }
}

function stateEvent({ offset, state, starts, error }: StoredJob, outputs: number): JobEvent {
  const event = { type: 'state', value: state, attempt: starts, cursor: `${offset}-${outputs}` } as const;
  return error === undefined ? event : { ...event, error: { ...error } };
}

function invalidCursor(queue: string, id: string): TrunklineError {
  return new TrunklineError('MISUSE', `${jobName(queue, id)}: after must be the cursor of one of its events`);
}
