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
  /** The error of the last call, for the subscription's status. A brief change of leader is left out. */
  failure: string | undefined;
  #failures = 0;
  #failingSinceMs = 0;
  #backoff: Timer | undefined;

  constructor(
    private readonly operation: LeaseOperation,
    private readonly deps: LeaseOperationDependencies,
  ) {}

  get canStart(): boolean {
    return !this.isInFlight && this.#backoff === undefined;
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
    let result: T;
    try {
      result = await call();
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      this.#failed(error);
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
    this.failure = undefined;
    this.#failures = 0;
    this.endBackoff();
  }

  endBackoff(): void {
    this.#backoff?.cancel();
    this.#backoff = undefined;
  }

  #failed(error: TrunklineError): void {
    this.isInFlight = false;
    const nowMs = this.deps.clock.monotonicMs();
    if (!this.hasFailed) this.#failingSinceMs = nowMs;
    this.#failures += 1;
    this.#backoff = this.deps.clock.after(backoffDelayMs(BACKOFF, this.#failures), () => {
      this.#backoff = undefined;
      this.deps.changed();
    });
    const isLeaderChange = propertyOf(error.details, 'isLeaderChange') === true;
    if (isLeaderChange && nowMs - this.#failingSinceMs < LEADER_CHANGE_MS) return;
    this.failure = `cannot ${this.operation} leases: ${error.message}`;
    this.deps.onError?.(this.operation, error);
  }
}
