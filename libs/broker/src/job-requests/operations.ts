import { JOB_STATES, type JobSettlement, type Now } from '@trunkline/jobs';
import { type DecodedJobCall, JOB_CHANGES } from '@trunkline/protocol';
import type { JobOperations } from '../jobs/job-partition.js';
import { claimJobs } from './claim.js';
import { settlementOf } from './encoding.js';
import type { CallResult, JobCall } from './job-call.js';
import { listJobs, lookUp, readRecord, waitForJob } from './lookups.js';
import type { ServedQueue } from './served-queue.js';

/** Covers the transit of a repeated call, which `retriedForMs` does not include. */
const CLOCK_MARGIN_MS = 1_000;
/** The batch around a stored result. */
const RESULT_OVERHEAD_BYTES = 128;

/** Runs the operation of a validated call. Unless it has to wait, the machine runs before this returns. Never throws. */
export async function runOperation(call: JobCall, queue: ServedQueue): Promise<CallResult> {
  const { join, claim, lookup, read, list, disown, purge } = call.body;
  if (claim !== null) return await claimJobs(call, queue, claim);
  if (join !== null) return await queue.workers.join(call, join);
  if (lookup !== null) return await (lookup.waits ? waitForJob : lookUp)(call, queue, lookup);
  if (read !== null) return await readRecord(call, queue, read);
  if (list !== null) return await listJobs(call, queue, list);
  if (disown !== null) return { value: Number(queue.workers.count === 0 && (await queue.jobs.disown())) };
  if (call.body.watch !== null) return await watchQueue(call, queue);
  if (purge !== null) {
    const value = await queue.purge(purge.attemptId, purge.includesDelayed);
    await call.committed(queue.jobs);
    return { value };
  }
  const operation = operationOf(call, queue);
  if (operation === undefined) return {};
  const result = await queue.jobs.run(operation);
  await call.committed(queue.jobs);
  return result;
}

async function watchQueue(call: JobCall, queue: ServedQueue): Promise<CallResult> {
  await new Promise<void>((resolve, reject) => {
    const park = (jobs: JobOperations): void => {
      if (call.isCancelled || !queue.canBeDisowned(jobs)) return resolve();
      const remove = queue.onKept((error) => (error === undefined ? resolve() : reject(error)));
      call.onCancel = () => {
        remove();
        resolve();
      };
    };
    Promise.resolve(queue.jobs.run(park)).catch(reject);
  });
  await call.committed(queue.jobs);
  return {};
}

function operationOf(call: JobCall, queue: ServedQueue): ((jobs: JobOperations, now: Now) => CallResult) | undefined {
  const { settle, renew, progress, mark, stats, adopt, change } = call.body;
  if (settle !== null) {
    return (jobs, now) => {
      let bytes = 0;
      for (const one of settle)
        if (jobs.settle(storable(settlementOf(one), queue), now)) bytes += one.result?.length ?? 0;
      call.charge('producer_byte_rate', bytes);
      return {};
    };
  }
  if (renew !== null) return (jobs, now) => jobs.renew(renew, now);
  if (progress !== null) {
    return (jobs) => {
      jobs.progress(progress.token, progress.json);
      return {};
    };
  }
  if (mark !== null)
    return (jobs, now) => ({ value: Number(jobs.mark(mark.token, mark.isRunning ? 'running' : 'waiting', now)) });
  if (stats !== null) {
    return (jobs, now) => {
      const { counts, oldestWaitingMs } = jobs.stats(now);
      return {
        stats: { counts: JOB_STATES.map((state) => counts[state]), oldestWaitingMs, workers: queue.workers.count },
      };
    };
  }
  if (adopt !== null) {
    return (jobs) => ({ value: queue.once(adopt.attemptId, () => Number(jobs.adopt(adopt.token, adopt.id))) });
  }
  if (change !== null)
    return (jobs, now) => ({ value: queue.once(change.attemptId, () => changeJob(jobs, change, now)) });
  return undefined;
}

/** A job whose result is too large fails, because a rejected settlement would be repeated indefinitely. */
function storable(settlement: JobSettlement, { jobs: { partition } }: ServedQueue): JobSettlement {
  const bytes = settlement.kind === 'complete' ? (settlement.result?.length ?? 0) : 0;
  const bytesMax = partition.config.messageBytesMax - RESULT_OVERHEAD_BYTES;
  if (bytes <= bytesMax || bytes <= RESULT_OVERHEAD_BYTES) return settlement;
  const text = `its result of ${bytes} bytes does not fit into max.message.bytes of topic ${partition.topic}`;
  return { token: settlement.token, kind: 'fail', error: { code: 'MESSAGE_TOO_LARGE', text } };
}

function changeJob(jobs: JobOperations, body: NonNullable<DecodedJobCall['change']>, now: Now): number {
  const { id, retriedForMs } = body;
  const change = JOB_CHANGES[body.kind]!;
  if (jobs.change(id, change, now)) return 1;
  const job = jobs.lookup(id);
  if (job === undefined) return -1;
  // The previous leader may have committed the first attempt, and a new one does not know its outcome.
  const isRepeated = change === 'cancel' && job.state === 'cancelled' && retriedForMs > 0;
  return Number(isRepeated && job.finishedAtMs >= now.wallMs - retriedForMs - CLOCK_MARGIN_MS);
}
