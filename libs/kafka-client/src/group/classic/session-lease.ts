import type { GroupSettings } from '../group-options.js';

const LEASE_MS_MAX = 86_400_000;
/** Kafka accepts sessions of up to 30 minutes by default, but a crashed member holds its partitions for as long. */
const EXTENDED_SESSION_MS_MAX = 300_000;

type Timeouts = Pick<GroupSettings, 'sessionTimeoutMs' | 'rebalanceTimeoutMs'>;

/** How long a classic member may be silent. A broker without leases offers only a longer session. */
export class SessionLease {
  /** Whether the coordinator served GroupHeartbeat at the last request. */
  isSupported = false;
  readonly #preferredMs: number;
  #leaseMs: number;
  #sessionMs: number;
  #sessionMsMax = EXTENDED_SESSION_MS_MAX;

  constructor(
    private readonly configured: Timeouts & Pick<GroupSettings, 'preferredSessionMs'>,
    leaseMs: number,
  ) {
    this.#leaseMs = leaseMs;
    this.#preferredMs = Math.max(configured.sessionTimeoutMs, configured.preferredSessionMs ?? 0);
    this.#sessionMs = this.#preferredMs;
  }

  /** How long the member may be disconnected. An extension does not count, because it applies only after a rejoin. */
  get graceMs(): number {
    return Math.min(this.#preferredMs, this.timeouts.sessionTimeoutMs);
  }

  get leaseMs(): number {
    return Math.min(Math.ceil(this.#leaseMs), LEASE_MS_MAX);
  }

  /** The timeouts to join with. A rebalance must wait for a silent member, or it would remove that member. */
  get timeouts(): Timeouts {
    const { sessionTimeoutMs, rebalanceTimeoutMs } = this.configured;
    if (this.isSupported) return { sessionTimeoutMs, rebalanceTimeoutMs: Math.max(rebalanceTimeoutMs, this.leaseMs) };
    if (this.#sessionMs === sessionTimeoutMs) return { sessionTimeoutMs, rebalanceTimeoutMs };
    return { sessionTimeoutMs: this.#sessionMs, rebalanceTimeoutMs: Math.max(rebalanceTimeoutMs, this.#sessionMs) };
  }

  /** Returns whether the member must rejoin for it to take effect. */
  extend(silenceMs: number): boolean {
    const before = this.timeouts;
    this.#leaseMs = Math.max(this.#leaseMs, silenceMs);
    this.#sessionMs = Math.max(this.#sessionMs, Math.min(Math.ceil(silenceMs), this.#sessionMsMax));
    const after = this.timeouts;
    return after.sessionTimeoutMs > before.sessionTimeoutMs || after.rebalanceTimeoutMs > before.rebalanceTimeoutMs;
  }

  /** The broker has rejected the session timeout. Returns whether there is a shorter one to try. */
  shorten(): boolean {
    const { sessionTimeoutMs } = this.configured;
    if (this.timeouts.sessionTimeoutMs === sessionTimeoutMs) return false;
    this.#sessionMs = Math.max(sessionTimeoutMs, Math.floor(this.#sessionMs * 0.75));
    this.#sessionMsMax = this.#sessionMs;
    return true;
  }
}
