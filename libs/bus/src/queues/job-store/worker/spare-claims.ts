import type { Clock, Timer } from '@trunkline/kernel';
import type { JobWorker } from '../../../core/port/job-store.js';
import { ONLY_INTERNAL, type InternalJobs } from '../internal-jobs.js';

/** A dispatcher that has not claimed for this long is busy with long jobs. */
const BUSY_MS = 250;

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
