import type { Address, Network } from '@trunkline/kernel';

const PROBE_TIMEOUT_MS = 3_000;
/** Probes are counted instead of timed, so that a blocked event loop in this process is not taken for an outage. */
const UNREACHABLE_AFTER_PROBES = 3;

/**
 * Tells a silent network from a slow broker by opening connections and closing them again. A broker's operating system
 * accepts them however busy the broker is, and a new connection does not wait for TCP's retransmission backoff.
 */
export class Reachability {
  /** When the broker last accepted a probe after it had been unreachable. */
  restoredMs = -Infinity;
  #unansweredProbes = 0;

  get isUnreachable(): boolean {
    return this.#unansweredProbes >= UNREACHABLE_AFTER_PROBES;
  }

  /** Does not wait for earlier probes. */
  probe(network: Network, address: Address, onAccepted: () => void): void {
    this.#unansweredProbes += 1;
    network.connect(address, PROBE_TIMEOUT_MS).then(
      (link) => {
        link.open({ data: () => {}, drained: () => {}, closed: () => {} });
        link.destroy();
        onAccepted();
      },
      () => {}, // It stays unanswered.
    );
  }

  /** Call when the broker has accepted a probe or responded, or nothing is overdue. Returns whether an outage has ended. */
  reset(nowMs: number): boolean {
    const wasUnreachable = this.isUnreachable;
    if (wasUnreachable) this.restoredMs = nowMs;
    this.#unansweredProbes = 0;
    return wasUnreachable;
  }
}
