import { type Clock, type Timer, backoffDelayMs } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';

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
  /** The error of the last call, for the subscription's status. */
  failure: string | undefined;
  #failures = 0;
  #backoff: Timer | undefined;

  constructor(
    private readonly operation: LeaseOperation,
    private readonly deps: LeaseOperationDependencies,
  ) {}

  get canStart(): boolean {
    return !this.isInFlight && this.#backoff === undefined;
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
    this.failure = `cannot ${this.operation} leases: ${error.message}`;
    this.#failures += 1;
    this.#backoff = this.deps.clock.after(backoffDelayMs(BACKOFF, this.#failures), () => {
      this.#backoff = undefined;
      this.deps.changed();
    });
    this.deps.onError?.(this.operation, error);
  }
}
