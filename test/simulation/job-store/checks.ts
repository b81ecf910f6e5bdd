import { findLeaseAnomalies, isExcusedStart } from '../../e2e/cluster/lease-history.js';
import { LEASE_MS } from './worker.js';
import type { StoreJob, StoreLedger, StoreRun } from './ledger.js';

/** The virtual time at which the fastest of the brokers' clocks shows a wall time. */
export type EarliestTime = (wallMs: number) => number;

/** A worker learns of a revocation with its next renewal, or loses the lease. The margin covers clock drift. */
const REVOCATION_MS_MAX = 1.05 * LEASE_MS;

/** Checks the history of a run whose queues are empty. */
export function findViolations(ledger: StoreLedger, earliest: EarliestTime): string[] {
  const runsOf = new Map<number, StoreRun[]>();
  for (const run of ledger.runs) runsOf.set(run.value, [...(runsOf.get(run.value) ?? []), run]);
  const perJob = ledger.jobs.flatMap((job) => {
    const runs = runsOf.get(job.value) ?? [];
    return [...findLoss(job, runs), ...findEarlyStart(job, runs, earliest), ...findWrongOutcome(job, runs)];
  });
  const earlyTicks = ledger.ticks.filter(({ value, startMs }) => startMs < earliest(value));
  return [
    ...perJob,
    ...earlyTicks.map((run) => `early-start: the schedule's ${describe(run)}`),
    ...findOvertaking(ledger, runsOf, earliest),
    ...[ledger.runs, ledger.ticks].flatMap((runs) => [...findOverlaps(runs, ledger), ...findStaleTokens(runs, ledger)]),
  ];
}

function describe({ value, key, token, worker, startMs }: StoreRun): string {
  return `job ${value} (key ${key}, token ${token}) on ${worker} from ${startMs.toFixed(1)}`;
}

function mayBeDiscarded({ change }: StoreJob, atMs = Infinity): boolean {
  return change !== undefined && change.calledMs <= atMs;
}

function findLoss(job: StoreJob, runs: readonly StoreRun[]): string[] {
  if (job.acceptedMs === Infinity || mayBeDiscarded(job) || runs.some(({ finishedMs }) => finishedMs < Infinity))
    return [];
  return [`lost-job: job ${job.value} was accepted, and none of its ${runs.length} runs finished it`];
}

function availableMs({ dueAtMs, sentMs, expeditedMs }: StoreJob, earliest: EarliestTime): number {
  if (dueAtMs === undefined) return sentMs;
  return Math.min(Math.max(sentMs, earliest(dueAtMs)), expeditedMs);
}

function findEarlyStart(job: StoreJob, [first]: readonly StoreRun[], earliest: EarliestTime): string[] {
  const fromMs = availableMs(job, earliest);
  return first !== undefined && first.startMs < fromMs ? [`early-start: ${describe(first)} was due at ${fromMs}`] : [];
}

/** An outcome matches what the job's handler and sender did, and no later lease of the job exists. */
function findWrongOutcome(job: StoreJob, runs: readonly StoreRun[]): string[] {
  if (job.outcome === undefined) return [];
  const { state, token, seenMs } = job.outcome;
  const isPossible = {
    completed: !job.alwaysFails && runs.some((run) => run.finishedMs <= seenMs && (token ?? run.token) === run.token),
    failed: job.alwaysFails && runs.some((run) => run.finishedMs <= seenMs),
    cancelled: job.change?.kind === 'cancel',
    replaced: true,
  }[state];
  const revived = runs.filter((run) => run.token > (token ?? Infinity) || run.startMs > seenMs + REVOCATION_MS_MAX);
  return [
    ...(isPossible ? [] : [`wrong-outcome: job ${job.value} is ${JSON.stringify(job.outcome)}`]),
    ...revived.map((run) => `revived-job: ${describe(run)} ran after it was ${state} at ${seenMs.toFixed(1)}`),
  ];
}

/** Whether the store must have put `first` into its key's order before `second`. */
function precedes(first: StoreJob, second: StoreJob, earliest: EarliestTime): boolean {
  if (first.acceptedMs === Infinity || first.isUrgent !== second.isUrgent) return false;
  if (first.dueAtMs === undefined) return first.value < second.value; // One sender makes all calls.
  if (second.dueAtMs === undefined || second.expeditedMs < Infinity) return false;
  return first.dueAtMs < second.dueAtMs && first.acceptedMs < availableMs(second, earliest);
}

function findOvertaking(
  { jobs }: StoreLedger,
  runsOf: ReadonlyMap<number, readonly StoreRun[]>,
  earliest: EarliestTime,
): string[] {
  return jobs.flatMap((job) => {
    const run = runsOf.get(job.value)?.[0];
    if (run === undefined || job.key === undefined || job.acceptedMs === Infinity) return [];
    return jobs
      .filter((other) => other.key === job.key && precedes(other, job, earliest) && !mayBeDiscarded(other, run.startMs))
      .filter(({ value }) => runsOf.get(value)?.some(({ finishedMs }) => finishedMs <= run.startMs) !== true)
      .map(({ value }) => `key-order: ${describe(run)} started before job ${value} had finished`);
  });
}

/** The other anomalies assume the order of offsets, which delays and cancellations do not follow. */
function findOverlaps(runs: readonly StoreRun[], { blindPeriods }: StoreLedger): string[] {
  return findLeaseAnomalies({ runs, blindPeriods })
    .filter(({ kind }) => kind === 'two-leases' || kind === 'key-overlap')
    .map(({ kind, text }) => `${kind}: ${text}`);
}

/** Tokens rise with every lease of a key, and of a job without one. One lease may have several runs. */
function findStaleTokens(runs: readonly StoreRun[], { blindPeriods }: StoreLedger): string[] {
  const latest = new Map<string | number, StoreRun>();
  return runs.flatMap((run) => {
    if (isExcusedStart(run, blindPeriods)) return [];
    const previous = latest.get(run.key ?? run.value);
    latest.set(run.key ?? run.value, run);
    if (previous === undefined || run.token > previous.token) return [];
    if (run.token === previous.token && run.value === previous.value && run.worker === previous.worker) return [];
    return [`stale-token: ${describe(run)} started after ${describe(previous)}`];
  });
}
