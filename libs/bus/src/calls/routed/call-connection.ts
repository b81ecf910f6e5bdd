import type { PeerFrame } from '@trunkline/call-router';
import type { Clock } from '@trunkline/kernel';
import type { CallLink } from '../../core/engine.js';
import type { TrunklineError } from '../../core/errors/error.js';

/**
 * Health reports an unreachable router only after this long, so that a normal failover, which is faster, does not show.
 */
const OUTAGE_REPORTED_AFTER_MS = 3_000;

/** Whether this process can reach the router of one call. */
export class CallConnection {
  state: 'down' | 'up' | 'unrouted' = 'down';
  /**
   * Why the router is unreachable. Undefined while it is reachable, and until the first attempt to connect has ended.
   */
  error: TrunklineError | undefined;
  /** When the connection to the router was last lost, on the monotonic clock. */
  lostAtMs = -Infinity;
  #downSinceMs: number;

  constructor(
    readonly call: string,
    private readonly link: CallLink,
    private readonly clock: Clock,
  ) {
    this.#downSinceMs = clock.monotonicMs();
  }

  /** For health: describes the outage if the router has been unreachable for `OUTAGE_REPORTED_AFTER_MS`. */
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

  /** Sends a frame to the router. The frame is dropped unless the connection is up. */
  send(frame: PeerFrame): void {
    if (this.state === 'up') this.link.send(frame);
  }
}
