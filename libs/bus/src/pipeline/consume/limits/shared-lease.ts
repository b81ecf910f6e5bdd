import { DEFAULT_LEASE_MS } from '@trunkline/job-store';
import { TrunklineError } from '../../../core/errors/error.js';

/**
 * The `leaseMs` of a subscription that the handlers of several kinds share. It is the longest of their values, because
 * a handler that blocks the event loop delays the renewals of all of them.
 */
export class SharedLease {
  #isFixed = false;

  /** An undefined `leaseMs` leaves the choice to the engine, whose default is `defaultMs`. */
  constructor(
    public leaseMs: number | undefined,
    private readonly defaultMs = DEFAULT_LEASE_MS,
  ) {}

  get effectiveMs(): number {
    return this.leaseMs ?? this.defaultMs;
  }

  /** Adds a handler's `leaseMs`. Throws `MISUSE` if the subscription has already started with a shorter lease. */
  include(handlerName: string, leaseMs: number | undefined): void {
    if (leaseMs === this.leaseMs) return;
    const [currentMs, wantedMs] = [this.effectiveMs, leaseMs ?? this.defaultMs];
    if (!this.#isFixed) this.leaseMs = Math.max(currentMs, wantedMs);
    else if (wantedMs > currentMs) {
      const detail = `leaseMs (${wantedMs}) exceeds that of the running subscription (${currentMs}); set it on the queue, or on the first handler`;
      throw new TrunklineError('MISUSE', `${handlerName}: ${detail}`);
    }
  }

  /** Returns the value to subscribe with, which cannot change afterwards. */
  fix(): number | undefined {
    this.#isFixed = true;
    return this.leaseMs;
  }
}
