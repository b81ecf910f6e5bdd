// What the manual promises about each job. A check yields a sentence for each violation.
import { type History, type Job, type Run, isBefore, mayBeRemoved } from '../history.js';

/** After this many crashes, a job is dead-lettered without a run. */
const POISON_CRASHES = 5;

/** Whether its run has ended the job, by success or by a final failure. */
function isFinal(history: History, run: Run): boolean {
  const { plan, isLastAttempt, abortCode, isStoppedByOther, sharesError, isUnfinished } = run;
  if (abortCode !== undefined || isStoppedByOther || isUnfinished) return false;
  if (sharesError && (history.program.queue.attempts ?? 1) > 1) return false;
  return plan === 'succeed' || plan === 'Reject' || (plan === 'throw' && isLastAttempt);
}

/** An error that a batch shares does not use the last attempt, which is left for a run alone. */
function usesAttempt({ plan, isLastAttempt, isStoppedByOther, sharesError }: Run): boolean {
  return plan === 'throw' && !isStoppedByOther && !(sharesError && isLastAttempt);
}

function mayHaveTimedOut({ abortCode }: Run): boolean {
  return abortCode === 'TIMED_OUT';
}

function wasRetried(history: History, job: Job): boolean {
  return history.changesOf(job, 'retry').length > 0;
}

export function* noJobIsLost(history: History): Iterable<string> {
  for (const job of history.jobs) {
    if (job.admission !== 'added' || mayBeRemoved(history, job)) continue;
    const last = job.runs.at(-1);
    const hasSucceeded = last?.plan === 'succeed' && (isFinal(history, last) || mayHaveTimedOut(last));
    if (!hasSucceeded && job.hookCalls.length === 0) yield `job ${job.number} neither succeeded nor reached the hook`;
  }
}

export function* everyCompletedJobRanToItsEnd(history: History): Iterable<string> {
  for (const { number, status, waiterSaw, options, runs } of history.jobs) {
    // A status or a waiter goes by the id, which may by then belong to another job.
    const isCompleted = options.identity === undefined && (status?.state === 'completed' || waiterSaw === 'completed');
    const hasEnded = runs.some(({ plan, isUnfinished }) => plan === 'succeed' && !isUnfinished);
    if (isCompleted && !hasEnded) yield `job ${number} is completed, but no run of it reached its end`;
  }
}

export function* noJobIsRepeated(history: History): Iterable<string> {
  for (const job of history.jobs) {
    const { number, admission, runs } = job;
    if (runs.length > 0 && (admission === 'skipped' || admission === 'full'))
      yield `job ${number} ran, but was ${admission}`;
    for (const [index, next] of runs.slice(1).entries()) {
      const run = runs[index]!;
      const isRetried = run.plan !== 'succeed' && wasRetried(history, job);
      if (isBefore(next.start, run.call.end)) yield `two runs of job ${number} overlap`;
      if (isFinal(history, run) && !isRetried && !run.mayBeRepeated && !run.isCrashed)
        yield `job ${number} ran again after its outcome was ${run.plan}`;
    }
  }
}

export function* onlyFailedJobsReachTheHook(history: History): Iterable<string> {
  for (const job of history.jobs) {
    const [code, ...repeats] = job.hookCalls;
    if (code === undefined || wasRetried(history, job)) continue;
    const last = job.runs.at(-1);
    if (code === 'POISON' && history.crashesOf(job) >= POISON_CRASHES) continue;
    if (repeats.length > history.crashesOf(job))
      yield `job ${job.number} reached the hook ${job.hookCalls.length} times`;
    // A worker may crash after it has written the dead letter. The job then runs again.
    const hasFailed = job.runs
      .filter((run) => run === last || run.isCrashed)
      .some((run) => mayHaveTimedOut(run) || (isFinal(history, run) && run.plan !== 'succeed'));
    const mayHaveExpired =
      job.expiresAtMs < Infinity && (last === undefined || last.isCrashed || !isFinal(history, last));
    if (!(code === 'EXPIRED' ? mayHaveExpired : hasFailed)) yield `job ${job.number} failed with ${code} for no reason`;
  }
}

export function* attemptsAreCounted(history: History): Iterable<string> {
  const { attempts = 1 } = history.program.queue;
  for (const job of history.jobs) {
    if (wasRetried(history, job)) continue;
    for (const [index, run] of job.runs.entries()) {
      const earlier = job.runs.slice(0, index);
      if (history.crashesOf(job, run.start) > 0) break;
      if (run.attempt !== index + 1) yield `run ${index + 1} of job ${job.number} had the attempt ${run.attempt}`;
      const isLast = earlier.filter(usesAttempt).length + 1 >= attempts;
      if (!earlier.some(mayHaveTimedOut) && run.isLastAttempt !== isLast)
        yield `run ${index + 1} of job ${job.number} had isLastAttempt ${run.isLastAttempt}`;
    }
  }
}

/** A signal is aborted only by a timeout, which counts from the start of the call, or because the job was removed. */
export function* runsAreNotInterrupted(history: History): Iterable<string> {
  for (const { job, abortCode } of history.runs) {
    if (abortCode === undefined || abortCode === 'TIMED_OUT') continue;
    if (abortCode !== 'JOB_CANCELLED' || !mayBeRemoved(history, job)) yield `job ${job.number} got ${abortCode}`;
  }
}

export function* jobsStartInTheirTime(history: History): Iterable<string> {
  const { slackMs } = history;
  for (const { job, start } of history.runs) {
    if (wasRetried(history, job)) continue;
    // The stores count in whole milliseconds.
    const dueMs = Math.floor(job.start.ms) + (job.options.delayMs ?? 0) - slackMs / 10;
    if (start.ms < dueMs && history.changesOf(job, 'runNow').length === 0) yield `job ${job.number} started early`;
    if (start.ms > job.expiresAtMs + slackMs) yield `job ${job.number} started after it had expired`;
    const isCancelled = history.changesOf(job, 'cancel').some(({ end }) => history.isNoticed(end, start));
    if (isCancelled && job.options.identity === undefined) yield `job ${job.number} started after it was cancelled`;
  }
}

export function* keysKeepTheirOrder(history: History): Iterable<string> {
  const { queue, worker } = history.program;
  if (worker.order === 'none') return;
  const keyed = history.jobs.filter(({ options, runs }) => options.key !== undefined && runs.length > 0);
  // The others join their key later than their call.
  const joinsImmediately = (job: Job): boolean =>
    job.options.delayMs === undefined && job.options.identity?.ifExists !== 'after' && !wasRetried(history, job);
  const priorityOf = ({ options }: Job): number | undefined => options.priority ?? queue.priorities;
  for (const [index, first] of keyed.entries()) {
    for (const second of keyed.slice(index + 1)) {
      if (first.options.key !== second.options.key || first.options.tenant !== second.options.tenant) continue;
      const pair = `jobs ${first.number} and ${second.number}`;
      const overlap = (a: Run, b: Run): boolean => isBefore(a.start, b.end) && isBefore(b.start, a.end);
      if (first.runs.some((a) => second.runs.some((b) => overlap(a, b)))) yield `${pair} have one key, and overlap`;
      if (!joinsImmediately(first) || !joinsImmediately(second) || priorityOf(first) !== priorityOf(second)) continue;
      if (isBefore(second.runs[0]!.start, first.runs.at(-1)!.start)) yield `${pair} have one key, and ran out of order`;
    }
  }
}

export function* statusesMatchTheRuns(history: History): Iterable<string> {
  for (const job of history.jobs) {
    const { number, status, runs, waiterSaw } = job;
    if (job.id === undefined || job.options.identity !== undefined || job.admission !== 'added') continue;
    if (history.erasureOf(job) !== undefined) continue;
    if (status === undefined) {
      yield `job ${number} has no status`;
      continue;
    }
    const { state, attempt } = status;
    const isCancelled = history.changesOf(job, 'cancel').length > 0;
    const isPossible = {
      completed: runs.at(-1)?.plan === 'succeed' && !isCancelled,
      failed: job.hookCalls.length > 0,
      cancelled: mayBeRemoved(history, job),
    }[state as string];
    if (wasRetried(history, job)) continue;
    if (isPossible !== true) yield `job ${number} is ${state} for no reason`;
    if (waiterSaw !== undefined && waiterSaw !== state)
      yield `job ${number} is ${state}, but its waiter saw ${waiterSaw}`;
    // A run alone may keep the lease of its failed batch, and the store then does not count it.
    const mayBeUncounted = runs.filter(({ sharesError }) => sharesError).length;
    if (
      state !== 'cancelled' &&
      (attempt > runs.length + history.crashesOf(job) || attempt < runs.length - mayBeUncounted)
    )
      yield `job ${number} ran ${runs.length} times, but shows ${attempt}`;
  }
}

export function* aSetEndsOnceAfterItsMembers(history: History): Iterable<string> {
  for (const [index, { set, at }] of history.finalJobs.entries()) {
    if (history.finalJobs.findIndex((other) => other.set === set) < index) yield `the set ${set} ended twice`;
    for (const { job, end } of history.runs) {
      if (job.options.set !== set || mayBeRemoved(history, job) || wasRetried(history, job)) continue;
      if (isBefore(at, end)) yield `the set ${set} ended before job ${job.number}`;
    }
  }
}

export function* onlyFailuresAreLogged(history: History): Iterable<string> {
  const { workers, program } = history;
  const expected = [
    /planned failure|timeoutMs|globalConcurrency is ignored, because the handler takes batches/,
    program.worker.limit !== undefined && /rate is ignored, because the handler follows the limit/,
    workers.some(({ hasCrashed }) => hasCrashed) && /its worker exited|runs in a row were interrupted/,
    history.runs.some(({ followUp }) => followUp === 'JOB_CANCELLED') && /was erased or removed/,
  ];
  for (const warning of history.warnings)
    if (!expected.some((pattern) => pattern && pattern.test(warning))) yield `a process logged: ${warning}`;
}
