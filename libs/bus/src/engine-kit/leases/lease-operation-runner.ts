import { type Clock, LEADER_CHANGE_MS, type Timer, backoffDelayMs } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';
import { propertyOf } from '../../core/errors/thrown-value.js';

export type LeaseOperation = 'claim' | 'settle' | 'renew';

export interface LeaseOperationDependencies {
  readonly clock: Clock;
  readonly onError?: ((operation: LeaseOperation, error: TrunklineError) => void) | undefined;
  /** Called when a call has ended, and when its backoff has. */
  readonly changed: () => void;
}

const BACKOFF = { initialMs: 50, maxMs: 1_000 };

/** Runs one operation of a `LeaseSource`: one call at a time, with a backoff after a failure. */
export class LeaseOperationRunner {
  isInFlight = false;
  #failure: string | undefined;
  #failures = 0;
  /** The monotonic time from which the current run of failures is reported. */
  #reportFromMs = 0;
  #backoff: Timer | undefined;

  constructor(
    private readonly operation: LeaseOperation,
    private readonly deps: LeaseOperationDependencies,
  ) {}

  get canStart(): boolean {
    return !this.isInFlight && this.#backoff === undefined;
  }

  /** The error of the last call, for the subscription's status. A brief change of leader is left out. */
  get failure(): string | undefined {
    return this.deps.clock.monotonicMs() < this.#reportFromMs ? undefined : this.#failure;
  }

  /** Whether the last call has failed, also if `failure` leaves its error out. */
  get hasFailed(): boolean {
    return this.#failures > 0;
  }

  /** Calls `call` synchronously. */
  async run<T>(
    call: () => Promise<T>,
    onResult: (result: T) => void,
    onFailure?: (error: TrunklineError) => void,
  ): Promise<void> {
    this.isInFlight = true;
    const calledMs = this.deps.clock.monotonicMs();
    let result: T;
    try {
      result = await call();
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      this.#failed(error, calledMs);
      onFailure?.(error);
      return this.deps.changed();
    }
    this.isInFlight = false;
    this.reset();
    onResult(result);
    this.deps.changed();
  }

  /** Forgets the last failure and its backoff. */
  reset(): void {
    this.#failure = undefined;
    this.#failures = 0;
    this.endBackoff();
  }

  endBackoff(): void {
    this.#backoff?.cancel();
    this.#backoff = undefined;
  }

  #failed(error: TrunklineError, calledMs: number): void {
    this.isInFlight = false;
    // A source retries within a call, but a claim may have spent its time waiting for messages.
    const failingSinceMs = this.operation === 'claim' ? this.deps.clock.monotonicMs() : calledMs;
    if (propertyOf(error.details, 'isLeaderChange') !== true) this.#reportFromMs = -Infinity;
    else if (!this.hasFailed) this.#reportFromMs = failingSinceMs + LEADER_CHANGE_MS;
    this.#failure = `cannot ${this.operation} leases: ${error.message}`;
    this.#failures += 1;
    this.#backoff = this.deps.clock.after(backoffDelayMs(BACKOFF, this.#failures), () => {
      this.#backoff = undefined;
      this.deps.changed();
    });
    if (this.failure !== undefined) this.deps.onError?.(this.operation, error);
  }
}
