import { NumberMap } from '@trunkline/kernel';
import type { Lease } from './rows.js';

/** The leases of a queue, by token. */
export class LeaseTable {
  /** The monotonic time of the latest check for expired leases, or of the replay. */
  nowMs = 0;
  readonly #leases = new NumberMap<Lease>();
  /** No lease expires before this. Renewals and settlements leave it, so the leases are scanned once per lease time. */
  #checkAtMs = Infinity;

  get size(): number {
    return this.#leases.size;
  }

  /** On the monotonic clock. */
  get checkAtMs(): number {
    return this.size === 0 ? Infinity : this.#checkAtMs;
  }

  get(token: number): Lease | undefined {
    return this.#leases.get(token);
  }

  add(lease: Lease): void {
    this.#checkAtMs = Math.min(this.checkAtMs, lease.expiresAtMs);
    this.#leases.set(lease.token, lease);
  }

  delete({ token }: Lease): void {
    this.#leases.delete(token);
  }

  /** In the order in which they were granted. */
  select(test: (lease: Lease) => boolean): Lease[] {
    const selected = this.#leases.values().filter(test);
    return selected.sort((a, b) => a.token - b.token);
  }

  /** The caller must delete them. */
  expired(monotonicMs: number): Lease[] {
    this.nowMs = monotonicMs;
    if (monotonicMs < this.checkAtMs) return [];
    this.#checkAtMs = Infinity;
    return this.select(({ expiresAtMs }) => {
      if (expiresAtMs > monotonicMs) this.#checkAtMs = Math.min(this.#checkAtMs, expiresAtMs);
      return expiresAtMs <= monotonicMs;
    });
  }
}
