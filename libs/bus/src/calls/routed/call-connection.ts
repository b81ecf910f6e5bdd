import type { PeerFrame } from '@trunkline/calls';
import type { Clock } from '@trunkline/kernel';
import type { CallLink } from '../../core/engine.js';
import type { TrunklineError } from '../../core/errors/error.js';

/** A failover of the router takes less, and is not reported. */
const OUTAGE_REPORTED_AFTER_MS = 3_000;

/** Whether this process can reach the router of one call. */
export class CallConnection {
  state: 'down' | 'up' | 'unrouted' = 'down';
  /** Why it is down. Undefined before the first result. */
  error: TrunklineError | undefined;
  /** When it last stopped being up, on the monotonic clock. */
  lostAtMs = -Infinity;
  #downSinceMs: number;

  constructor(
    readonly call: string,
    private readonly link: CallLink,
    private readonly clock: Clock,
  ) {
    this.#downSinceMs = clock.monotonicMs();
  }

  /** For health. */
  get problem(): string | undefined {
    if (this.state !== 'down' || this.clock.monotonicMs() - this.#downSinceMs < OUTAGE_REPORTED_AFTER_MS)
      return undefined;
    return `the router of ${this.call} is unreachable: ${this.error?.message ?? 'still connecting'}`;
  }

  change(state: CallConnection['state'], error?: TrunklineError): void {
    if (this.state !== 'down') this.#downSinceMs = this.clock.monotonicMs();
    if (this.state === 'up') this.lostAtMs = this.#downSinceMs;
    this.state = state;
    this.error = error;
  }

  /** Does nothing unless it is up. */
  send(frame: PeerFrame): void {
    if (this.state === 'up') this.link.send(frame);
  }
}
