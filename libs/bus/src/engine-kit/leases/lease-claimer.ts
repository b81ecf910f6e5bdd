import type { Timer } from '@trunkline/kernel';
import { MESSAGE_OVERHEAD_BYTES } from '../message-memory.js';
import { ClaimPacer } from './claim-pacer.js';
import type { Lease, LeaseSource } from './lease-source.js';
import { type LeaseOperationDependencies, LeaseOperationRunner } from './lease-operation-runner.js';

/** Bounds on how much work, in time, a member fetches ahead. Between them it follows the store's round trip. */
const HORIZON_MIN_MS = 20;
const HORIZON_MAX_MS = 100;
const HORIZON_ROUND_TRIPS = 4;
/** A message that has waited this many horizons is behind a long job. */
const STALE_HORIZONS = 5;
/** The weight of a new sample in the moving averages. */
const WEIGHT = 1 / 16;

export interface ClaimerDependencies<L extends Lease> extends LeaseOperationDependencies {
  readonly source: LeaseSource<L>;
  readonly window: PrefetchWindow;
  readonly pollMs: number;
  readonly batchMs: number;
  readonly claimed: (leases: readonly L[], sinceMs: number) => void;
}

/** Claims messages while the store has any, and otherwise waits for `wake` or the next poll. */
export class LeaseClaimer<L extends Lease> {
  readonly #call: LeaseOperationRunner;
  readonly #pacer: ClaimPacer;
  /** False from the start of a claim until it returns messages, or until something suggests that there are some. */
  #mayHaveMessages = true;
  #hasBacklog = false;
  #poll: Timer | undefined;

  constructor(private readonly deps: ClaimerDependencies<L>) {
    this.#call = new LeaseOperationRunner('claim', deps);
    this.#pacer = new ClaimPacer(deps.clock, deps.batchMs, deps.changed);
  }

  /** Whether it waits for more messages to arrive. Settlements should wait too, and travel with the next claim. */
  get isPausing(): boolean {
    return this.#pacer.isPausing;
  }

  get isInFlight(): boolean {
    return this.#call.isInFlight;
  }

  get failure(): string | undefined {
    return this.#call.failure;
  }

  wake(): void {
    this.#mayHaveMessages = true;
  }

  /** Claims up to `wanted` messages that fit into `bytes`, unless it is too early for another claim. */
  claim(wanted: number, bytes: number): void {
    // A store counts only the bytes that it sends.
    const count = Math.min(wanted, Math.ceil(bytes / MESSAGE_OVERHEAD_BYTES));
    if (count <= 0 || bytes <= 0) return this.#call.reset();
    if (!this.#mayHaveMessages || !this.#call.canStart || this.isPausing) return;
    const { clock, source, window } = this.deps;
    const runMax = window.runMax(this.#hasBacklog);
    const sinceMs = clock.monotonicMs();
    this.#mayHaveMessages = false;
    void this.#call.run(
      () => source.claim({ count, bytes, runMax }),
      (leases) => {
        this.#hasBacklog = leases.length >= count;
        this.#pacer.claimed(leases.length, this.#hasBacklog);
        if (leases.length > 0) this.wake();
        else this.#pollLater();
        this.deps.claimed(leases, leases[0]?.sinceMs ?? sinceMs);
      },
      () => this.wake(),
    );
  }

  stop(): void {
    this.#poll?.cancel();
    this.#pacer.stop();
    this.#call.reset();
  }

  #pollLater(): void {
    const { clock, pollMs } = this.deps;
    if (pollMs === Infinity) return;
    this.#poll ??= clock.after(pollMs, () => {
      this.#poll = undefined;
      this.wake();
      this.deps.changed();
    });
  }
}

/**
 * Decides how many messages to lease beyond the free slots: as many as the member finishes within a short horizon. It
 * starts at 0 and grows by at most one for each finished job, so long jobs are not hoarded before their length is known.
 */
export class PrefetchWindow {
  #durationMs = 0;
  #roundTripMs = 0;
  #finishedJobs = 0;
  #longJobSeenMs = -Infinity;
  #isSuspended = false;

  constructor(
    public concurrency: number,
    private readonly sizeMax: number,
  ) {}

  get size(): number {
    return this.#isSuspended ? 0 : Math.min(this.#perSlot() * this.concurrency, this.#finishedJobs, this.sizeMax);
  }

  /** Whether a long job of a queue with tenants has stopped the prefetch. See `review`. */
  get isSuspended(): boolean {
    return this.#isSuspended;
  }

  /** How long a prefetched message may wait before it is given back. */
  get staleMs(): number {
    return this.#horizonMs() * STALE_HORIZONS;
  }

  /** The longest run. If the store has more messages than fit, runs stay short enough to give every slot a key. */
  runMax(hasBacklog: boolean): number {
    const { size } = this;
    return 1 + Math.min(this.#perSlot(), hasBacklog ? Math.floor(size / this.concurrency) : size);
  }

  finished(durationMs: number): void {
    this.#finishedJobs += 1;
    this.#durationMs += (durationMs - this.#durationMs) * Math.max(WEIGHT, 1 / this.#finishedJobs);
  }

  roundTrip(durationMs: number): void {
    this.#roundTripMs += (durationMs - this.#roundTripMs) * WEIGHT;
  }

  /**
   * The store shares out leases among tenants, so with more leases than slots, one tenant's long jobs would fill every slot.
   * Prefetch therefore stops while such a job runs, and until the next job in its slot has had time to turn out long too.
   */
  review(nowMs: number, hasLongJobAmongTenants: boolean): void {
    if (hasLongJobAmongTenants) this.#longJobSeenMs = nowMs;
    this.#isSuspended = nowMs - this.#longJobSeenMs < 2 * this.staleMs;
  }

  /** Starts again from no prefetch. */
  reset(): void {
    this.#finishedJobs = 0;
  }

  #horizonMs(): number {
    return Math.min(HORIZON_MAX_MS, Math.max(HORIZON_MIN_MS, this.#roundTripMs * HORIZON_ROUND_TRIPS));
  }

  #perSlot(): number {
    return Math.floor(this.#horizonMs() / this.#durationMs);
  }
}
