import { INTERNAL_ID_PREFIX, type JobSettlement } from '@trunkline/job-store';
import { type Clock, type Timer, backoffDelayMs, joinConditions, sleep, soon } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { ClaimedJob, JobWorker, LeaseReference } from '../../core/port/job-store.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { IdleWaiter } from '../../core/waiting.js';
import { jobError } from '../tracked/job-errors.js';
import { internalJobName } from './internal-actions.js';

const IN_FLIGHT_MAX = 4_000;
const BACKOFF = { initialMs: 250, maxMs: 10_000 };
/** A failure that has not recurred this long after its retry was due has been resolved by another process. */
const RESOLVED_AFTER_MS = 5_000;
const SETTLE_RETRY_MS = 500;
/** A dispatcher that has not claimed for this long is busy with long jobs. */
const BUSY_MS = 250;

/** A demand for no other jobs. */
export const ONLY_INTERNAL = { kinds: [], takesInternal: true, bytes: 8_388_608, perKeyMax: 1 };

type Settlement = JobSettlement & LeaseReference;

export interface InternalJobDependencies extends Pick<BusContext, 'clock' | 'logger' | 'limits'> {
  readonly channel: string;
  readonly run: (job: ClaimedJob) => Promise<JobSettlement>;
  readonly settle: JobWorker['settle'];
  /** Called when `capacity` rises from 0. */
  readonly onCapacity: () => void;
}

/**
 * Runs the internal jobs that a worker has claimed, outside its handlers and limits. Each takes one send, so their
 * leases are not renewed. A failed one is retried indefinitely.
 */
export class InternalJobs {
  #inFlight = 0;
  #unsettled: Settlement[] = [];
  #isSettling = false;
  #failure: { readonly id: string; readonly reason: string; readonly untilMs: number } | undefined;
  #settleFailure: string | undefined;
  readonly #stopped = new AbortController();
  readonly #idle = new IdleWaiter(() => this.#inFlight === 0);

  constructor(private readonly deps: InternalJobDependencies) {}

  /** How many more it can take. Most of the send buffer stays free for the application. */
  get capacity(): number {
    return Math.max(0, Math.min(IN_FLIGHT_MAX, Math.ceil(this.deps.limits.maxPendingSends / 4)) - this.#inFlight);
  }

  /** For health. */
  get problem(): string | undefined {
    const isRecent = this.#failure !== undefined && this.deps.clock.monotonicMs() < this.#failure.untilMs;
    return joinConditions(this.#settleFailure, isRecent ? this.#failure?.reason : undefined);
  }

  /** Starts the internal jobs of a claim, and returns the others. */
  take(jobs: readonly ClaimedJob[]): readonly ClaimedJob[] {
    if (!jobs.some(isInternal)) return jobs;
    for (const job of jobs) if (isInternal(job)) void this.#run(job);
    return jobs.filter((job) => !isInternal(job));
  }

  idle(): Promise<void> {
    return this.#idle.wait();
  }

  /** The leases that are not settled yet expire. */
  stop(): void {
    this.#stopped.abort();
  }

  async #run(job: ClaimedJob): Promise<void> {
    this.#inFlight += 1;
    let settlement: JobSettlement;
    try {
      settlement = await this.deps.run(job);
      if (this.#failure?.id === job.id) this.#failure = undefined;
    } catch (reason) {
      settlement = this.#failed(job, reason);
    }
    this.#unsettled.push({ ...settlement, partition: job.record.partition });
    if (this.#isSettling) return;
    this.#isSettling = true;
    soon(() => void this.#settle());
  }

  #failed({ id = '', token, attempt }: ClaimedJob, thrown: unknown): JobSettlement {
    const { clock, logger, channel } = this.deps;
    const delayMs = Math.ceil(backoffDelayMs(BACKOFF, attempt));
    const reason = `${internalJobName(id)} cannot be enqueued: ${errorMessage(thrown)}`;
    if (this.problem === undefined) logger.error(`${channel}: ${reason}; retrying`);
    this.#failure = { id, reason, untilMs: clock.monotonicMs() + delayMs + RESOLVED_AFTER_MS };
    return { token, kind: 'retry', delayMs, attempt: attempt + 1, error: jobError(thrown) };
  }

  async #settle(): Promise<void> {
    const { signal } = this.#stopped;
    while (this.#unsettled.length > 0 && !signal.aborted) {
      const batch = this.#unsettled.splice(0, IN_FLIGHT_MAX);
      try {
        await this.deps.settle(batch);
      } catch (reason) {
        this.#settleFailure = `cannot settle schedules and seals: ${errorMessage(reason)}`;
        this.#unsettled = [...batch, ...this.#unsettled];
        await sleep(this.deps.clock, SETTLE_RETRY_MS, signal);
        continue;
      }
      const wasFull = this.capacity === 0;
      this.#settleFailure = undefined;
      this.#inFlight -= batch.length;
      if (wasFull) this.deps.onCapacity();
    }
    this.#isSettling = false;
    this.#idle.changed();
  }
}

function isInternal({ id }: ClaimedJob): boolean {
  return id !== undefined && id.startsWith(INTERNAL_ID_PREFIX);
}

export interface SpareClaimDependencies {
  readonly clock: Clock;
  readonly worker: JobWorker;
  readonly internal: InternalJobs;
}

/**
 * Claims schedules and seals while the dispatcher has no free slot, so that they do not wait for long jobs. A worker may
 * have only one claim in flight, so it gives way to the dispatcher.
 */
export class SpareClaims {
  #isAllowed = true;
  #isDispatcherClaiming = false;
  #hasDispatcherClaimed = false;
  #timer: Timer | undefined;
  #abort: AbortController | undefined;
  #claiming: Promise<void> | undefined;

  constructor(private readonly deps: SpareClaimDependencies) {}

  /** Call it before a claim of the dispatcher, and await the result if there is one. */
  giveWay(): Promise<void> | undefined {
    this.#isDispatcherClaiming = this.#hasDispatcherClaimed = true;
    this.#abort?.abort();
    return this.#claiming;
  }

  /** Call it after that claim. */
  takeOver(): void {
    this.#isDispatcherClaiming = false;
    this.#startLater();
  }

  /** Resolves when its claim has ended. */
  async pause(): Promise<void> {
    this.#isAllowed = false;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#abort?.abort();
    await this.#claiming;
  }

  resume(): void {
    this.#isAllowed = true;
    this.#startLater();
  }

  /** Has no effect if it may not claim. */
  start(): void {
    if (this.#claiming !== undefined || !this.#mayClaim || this.deps.internal.capacity === 0) return;
    const { worker, internal } = this.deps;
    const { signal } = (this.#abort = new AbortController());
    this.#claiming = worker.claim({ ...ONLY_INTERNAL, count: internal.capacity }, signal).then(
      ({ jobs }) => {
        internal.take(jobs);
        this.#ended(jobs.length > 0);
      },
      () => this.#ended(false), // The renewals of the running jobs report an outage.
    );
  }

  get #mayClaim(): boolean {
    return this.#isAllowed && !this.#isDispatcherClaiming;
  }

  #ended(hasJobs: boolean): void {
    this.#claiming = this.#abort = undefined;
    if (hasJobs) this.start();
    else this.#startLater();
  }

  #startLater(): void {
    if (this.#timer !== undefined || !this.#mayClaim) return;
    this.#hasDispatcherClaimed = false;
    this.#timer = this.deps.clock.after(BUSY_MS, () => {
      this.#timer = undefined;
      if (this.#hasDispatcherClaimed) this.#startLater();
      else this.start();
    });
  }
}
