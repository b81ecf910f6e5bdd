import { fixed, json, queue } from '@trunkline/bus';
import type { BlindPeriod, LeasedRun } from '../../e2e/cluster/lease-history.js';

export const ATTEMPTS = 3;
export const SCHEDULE = { name: 'tick', everyMs: 1_000 };

/** The padding fills segments, so that retention gains from copying a job. */
export interface Payload {
  readonly value: number;
  readonly padding: string;
}

/** The token identifies the run that produced a result. */
export interface Result extends Payload {
  readonly token: number;
}

const retry = { attempts: ATTEMPTS, backoff: fixed(150) };
export const PlainJobs = queue('plain', json<Payload>(), { partitions: 2, retry });
export const TrackedJobs = queue('tracked', json<Payload>(), {
  tracked: true,
  priorities: true,
  result: json<Result>(),
  retry,
});
/** Used through the store's port, without a bus. */
export const SET_QUEUE = 'sets';
export const QUEUES = [
  { name: PlainJobs.name, partitions: 2 },
  { name: TrackedJobs.name, partitions: 1 },
  { name: SET_QUEUE, partitions: 1 },
] as const;

/** One call of `enqueue`. All times of the ledger are virtual. */
export interface StoreJob {
  /** Its index in the ledger. */
  readonly value: number;
  /** Undefined in the plain queue. A replacement has the id of the job that it replaces. */
  readonly id: string | undefined;
  /** Each key belongs to one queue. */
  readonly key: string | undefined;
  /** On the sender's wall clock. */
  readonly dueAtMs: number | undefined;
  readonly isUrgent: boolean;
  readonly alwaysFails: boolean;
  readonly sentMs: number;
  /** Infinity unless `enqueue` has resolved. */
  acceptedMs: number;
  /** When `runNow` was first called. Infinity until then. */
  expeditedMs: number;
  /** The sender cancels or replaces a job at most once, and only after it was accepted. */
  change: { readonly kind: 'cancel' | 'replace'; readonly calledMs: number } | undefined;
  /** The first end that a caller saw. */
  outcome: Outcome | undefined;
}

export interface Outcome {
  readonly state: 'completed' | 'failed' | 'cancelled' | 'replaced';
  readonly seenMs: number;
  /** The token in the result, once a caller has read it. */
  token: number | undefined;
}

export interface StoreRun extends LeasedRun {
  readonly token: number;
  /** When the handler returned, even after an abort. */
  returnedMs: number;
}

/** Everything that the sender and the workers of a run observed. */
export class StoreLedger {
  readonly jobs: StoreJob[] = [];
  readonly runs: StoreRun[] = [];
  /** The runs of the schedule. The value of each is its due time. */
  readonly ticks: StoreRun[] = [];
  readonly blindPeriods: BlindPeriod[] = [];
  readonly violations: string[] = [];
  /** Once set, no job is slow. */
  isRecovering = false;

  /** Records the end of a job as a caller saw it, and checks it against what callers saw before. */
  observe(job: StoreJob, outcome: Outcome): void {
    const first = (job.outcome ??= outcome);
    first.token ??= outcome.token;
    if (first.state === outcome.state && (outcome.token ?? first.token) === first.token) return;
    this.violations.push(
      `the outcome of job ${job.value} changed from ${JSON.stringify(first)} to ${JSON.stringify(outcome)}`,
    );
  }
}
