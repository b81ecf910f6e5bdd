import { JOB_STATES, type JobSighting, type MachineReport } from '@trunkline/job-store';
import { ApiError } from '@trunkline/kernel';
import { type DecodedJobCall, JOB_ADMISSIONS } from '@trunkline/kafka-protocol';
import type { HostedJob } from '../jobs/job-partition.js';
import { requireJobRights } from '../authorization/job-rights.js';
import { jobOf, updatesOf } from './encoding.js';
import type { CallResult, JobCall } from './job-call.js';
import type { QueueEndpoint } from './queue-endpoint.js';
import { mustWait, withinBudget } from './within-budget.js';

// The calls that wait for a change. Rights are checked again afterwards, because they may have been revoked meanwhile.

type Body<Name extends keyof DecodedJobCall> = NonNullable<DecodedJobCall[Name]>;

/** A report without its output. */
const REPORT_BYTES = 2_048;
/** Retention moves a value at most once in a check, so a job whose values are missing this often has lost them. */
const READS_MAX = 3;
/** Indexing stops at an open transaction. It may be the sender's own, so the wait for an admission is short. */
const UNINDEXED_WAIT_MS = 1_000;

/** Returns the job with its result once it has finished, or no job if its id is unknown or the call is cancelled. */
export async function waitForJob(
  call: JobCall,
  queue: QueueEndpoint,
  body: Body<'lookup'>,
  reads = 1,
): Promise<CallResult> {
  const job = await queue.wait<HostedJob | undefined>(call, (jobs, _now, resolve) => {
    const found = jobs.lookup(body.id);
    return found === undefined || isFinished(found) ? resolve(found) : queue.onFinished(body.id, resolve);
  });
  requireJobRights(call.body, call.context.access);
  if (job === undefined || (typeof job.result !== 'number' && job.offloaded === undefined)) {
    await call.committed(queue.jobs);
    return job === undefined ? {} : { jobs: [jobOf(job, typeof job.result === 'object' ? job.result : null)] };
  }
  const result = await withinBudget(call, queue, () => readReport(queue, { job, outputs: [], outputCount: 0 }, reads));
  return result.jobs === undefined ? await waitForJob(call, queue, body, reads + 1) : result;
}

/** Like {@link waitForJob}, but returns as soon as the job differs from what the client has seen. */
export async function watchJob(
  call: JobCall,
  queue: QueueEndpoint,
  body: Body<'watchJob'>,
  reads = 1,
): Promise<CallResult> {
  const seen = body.seen === null ? undefined : sightingOf(body.seen);
  let report = await queue.wait<MachineReport | undefined>(call, (jobs, _now, resolve) => {
    const current = jobs.report(body.id, seen);
    return current === undefined || current.isNews ? resolve(current) : jobs.watch(body.id, seen!, resolve);
  });
  requireJobRights(call.body, call.context.access);
  if (report === undefined) {
    await call.committed(queue.jobs);
    return {};
  }
  // An exact estimate lets many small reports share one commit.
  const outputBytes = report.outputs.reduce((sum, { bytes }) => sum + bytes, REPORT_BYTES);
  const estimatedBytes = typeof report.job.result === 'number' ? undefined : outputBytes;
  const resumed = seen?.offset === report.job.offset ? seen : { offset: report.job.offset, outputs: 0 };
  // A call that waits for its budget holds no list of items meanwhile.
  if (report.outputs.length > 0 && mustWait(call)) report = undefined;
  const read = async (): Promise<CallResult> => {
    // This also journals the change, if indexing or the passing of time has caused it.
    const current = await queue.jobs.run((jobs) => report ?? jobs.report(body.id, resumed));
    return current === undefined ? {} : await readReport(queue, current, reads);
  };
  const result = await withinBudget(call, queue, read, estimatedBytes);
  return result.jobs === undefined ? await watchJob(call, queue, body, reads + 1) : result;
}

export async function waitForUpdates(call: JobCall, queue: QueueEndpoint, body: Body<'updates'>): Promise<CallResult> {
  const after = body.after ?? undefined;
  if (body.waits && after !== undefined) {
    await queue.wait<void>(call, (jobs, now, resolve) => {
      const { updates, hasGap } = jobs.updates(after, now);
      return updates.length > 0 || hasGap ? resolve() : jobs.watchUpdates(resolve);
    });
    requireJobRights(call.body, call.context.access);
  }
  return await withinBudget(call, queue, async () => ({
    updates: updatesOf(await queue.jobs.run((jobs, now) => jobs.updates(after, now))),
  }));
}

/** A record that is still not indexed after a short wait is `unknown`. */
export async function waitForAdmissions(
  call: JobCall,
  queue: QueueEndpoint,
  offsets: readonly number[],
): Promise<CallResult> {
  const last = offsets.reduce((max, offset) => Math.max(max, offset), -1);
  await queue.wait<void>(call, (jobs, _now, resolve) => {
    if (jobs.nextOffset > last) return resolve();
    const timer = call.components.clock.after(UNINDEXED_WAIT_MS, resolve);
    const remove = queue.onIndexed(() => (jobs.nextOffset > last ? resolve() : undefined));
    return () => {
      timer.cancel();
      remove();
    };
  });
  const admissions = await queue.jobs.run((jobs) =>
    offsets.map((offset) => JOB_ADMISSIONS.indexOf(offset < jobs.nextOffset ? jobs.admission(offset) : 'unknown')),
  );
  await call.committed(queue.jobs);
  return { admissions };
}

export async function watchQueue(call: JobCall, queue: QueueEndpoint): Promise<CallResult> {
  await queue.wait<void>(call, (jobs, _now, resolve) =>
    queue.canBeDisowned(jobs) ? queue.onKept(resolve) : resolve(),
  );
  await call.committed(queue.jobs);
  return {};
}

/** Returns no job if retention has moved or deleted one of its values, which the caller must then look up again. */
async function readReport(
  queue: QueueEndpoint,
  { job, outputs, outputCount }: Omit<MachineReport, 'isNews'>,
  reads: number,
): Promise<CallResult> {
  const report = await queue.jobs.readReport({ job, outputs });
  if (report === undefined) {
    if (reads < READS_MAX) return {};
    const about = `the job at offset ${job.offset} of ${queue.jobs.partition.name}`;
    throw new ApiError('KAFKA_STORAGE_ERROR', `the result or output of ${about} is no longer in the log`);
  }
  return { jobs: [jobOf(report.job, report.result)], outputs: report.outputs, value: outputCount };
}

function sightingOf({ offset, outputs, state, starts, progress }: NonNullable<Body<'watchJob'>['seen']>): JobSighting {
  const known = { state: JOB_STATES[state], starts: starts < 0 ? undefined : starts };
  return { offset, outputs, ...known, progress: progress ?? undefined };
}

function isFinished({ state }: HostedJob): boolean {
  return state === 'completed' || state === 'failed' || state === 'cancelled';
}
