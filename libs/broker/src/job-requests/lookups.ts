import { JOB_STATES, type JobQuery } from '@trunkline/jobs';
import { ApiError } from '@trunkline/kernel';
import { type DecodedJobCall, JOB_ORDERS } from '@trunkline/protocol';
import type { HostedJob, JobOperations } from '../jobs/job-partition.js';
import { requireJobRights } from '../security/authorization/job-rights.js';
import { batchOf, jobOf } from './encoding.js';
import type { CallResult, JobCall } from './job-call.js';
import type { ServedQueue } from './served-queue.js';
import { resultBytes } from './sizes.js';

type Body<Name extends keyof DecodedJobCall> = NonNullable<DecodedJobCall[Name]>;

/** What a call holds of its budget until it knows the size of its result. */
const ESTIMATED_BYTES = 512 * 1024;
/** A handle stays readable only for a while, so an older one is looked up again. */
const HANDLE_MS = 1_000;

export function lookUp(call: JobCall, queue: ServedQueue, { id, withRecord }: Body<'lookup'>): Promise<CallResult> {
  const read = async (): Promise<CallResult> => {
    const job = await queue.jobs.run((jobs) => jobs.lookup(id));
    return job === undefined ? {} : { jobs: [jobOf(job)], ...(withRecord && (await recordOf(call, queue, job))) };
  };
  if (withRecord) return withinBudget(call, queue, read);
  return read().then(async (result) => {
    await call.committed(queue.jobs);
    return result;
  });
}

export function readRecord(call: JobCall, queue: ServedQueue, { offset }: Body<'read'>): Promise<CallResult> {
  return withinBudget(call, queue, async () => {
    const job = await queue.jobs.run((jobs) => jobs.at(offset));
    return job === undefined ? {} : await recordOf(call, queue, job);
  });
}

export function listJobs(call: JobCall, queue: ServedQueue, body: Body<'list'>): Promise<CallResult> {
  const order = JOB_ORDERS[body.order]!;
  const after = order === 'id' ? (body.afterId ?? undefined) : body.afterOffset < 0 ? undefined : body.afterOffset;
  const query: JobQuery = {
    order,
    state: JOB_STATES[body.state],
    kind: body.kind ?? undefined,
    limit: body.limit,
    after,
  };
  return withinBudget(call, queue, async () => {
    const page = await queue.jobs.run((jobs) => jobs.list(query));
    return { jobs: page.jobs.map((job) => jobOf(job)), value: page.hasMore ? 1 : 0 };
  });
}

/** Returns the job with its result once it has finished, or no job if its id is unknown or the call is cancelled. */
export async function waitForJob(call: JobCall, queue: ServedQueue, { id }: Body<'lookup'>): Promise<CallResult> {
  const job = await finishedJob(call, queue, id);
  requireJobRights(call.body, call.context.access); // They may have been revoked during the wait.
  const result = job?.result;
  if (job === undefined || typeof result !== 'number') {
    await call.committed(queue.jobs);
    return job === undefined ? {} : { jobs: [jobOf(job, typeof result === 'object' ? result : null)] };
  }
  const { clock } = call.components;
  const seenMs = clock.monotonicMs();
  const read = await withinBudget(call, queue, async () =>
    clock.monotonicMs() - seenMs > HANDLE_MS ? {} : { jobs: [jobOf(job, await queue.jobs.readResult(result))] },
  );
  return read.jobs === undefined && !call.isCancelled ? await waitForJob(call, queue, call.body.lookup!) : read;
}

function finishedJob(call: JobCall, queue: ServedQueue, id: string): Promise<HostedJob | undefined> {
  return new Promise((resolve, reject) => {
    const check = (jobs: JobOperations): void => {
      const job = jobs.lookup(id);
      if (call.isCancelled) return resolve(undefined);
      if (job === undefined || isFinished(job)) return resolve(job);
      const remove = queue.onFinished(id, (outcome) =>
        outcome instanceof ApiError ? reject(outcome) : resolve(outcome),
      );
      call.onCancel = () => {
        remove();
        resolve(undefined);
      };
    };
    Promise.resolve(queue.jobs.run(check)).catch(reject);
  });
}

function isFinished({ state }: HostedJob): boolean {
  return state === 'completed' || state === 'failed' || state === 'cancelled';
}

async function recordOf(call: JobCall, { jobs }: ServedQueue, { payload, offset }: HostedJob): Promise<CallResult> {
  if (payload === undefined) return {};
  const [record] = await jobs.readRecords([payload]);
  if (record === undefined) {
    throw new ApiError('CORRUPT_MESSAGE', `the job at offset ${offset} of ${jobs.partition.name} is unreadable`);
  }
  return { records: batchOf([record], call.components.crc32c).bytes, value: record.timestampMs };
}

/** Runs `read` when the session may hold a further result, and returns that once it is committed. */
async function withinBudget(call: JobCall, queue: ServedQueue, read: () => Promise<CallResult>): Promise<CallResult> {
  const budget = call.session.budgets.lookups;
  if (budget.isSpent || call.throttleMs > 0) await admitted(call);
  else call.hold(budget, ESTIMATED_BYTES);
  if (call.isCancelled) throw new ApiError('REQUEST_TIMED_OUT', 'the call was cancelled');
  const result = await read();
  const bytes = resultBytes(result);
  call.charge('consumer_byte_rate', bytes);
  call.hold(budget, bytes);
  await call.committed(queue.jobs);
  return result;
}

/** Resolves once the call holds its estimate, or is cancelled. It continues in a time slice of its own. */
async function admitted(call: JobCall): Promise<void> {
  const { clock, scheduler } = call.components;
  const budget = call.session.budgets.lookups;
  await new Promise<void>((resolve) => {
    let timer: ReturnType<typeof clock.after> | undefined;
    const check = (): void => {
      timer?.cancel();
      budget.forget(check);
      const { throttleMs } = call;
      if (call.isCancelled) resolve();
      else if (throttleMs > 0) timer = clock.after(throttleMs, check);
      else if (budget.isSpent) budget.whenFree(check);
      else resolve(call.hold(budget, ESTIMATED_BYTES));
    };
    call.onCancel = check;
    check();
  });
  await scheduler.run(() => {});
}
