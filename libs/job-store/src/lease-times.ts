/** How long a worker's process may block by default. */
export const DEFAULT_LEASE_MS = 60_000;

/** The times on which a worker and its store agree. */
export interface LeaseTimes {
  /** How long the store keeps a lease after its claim or renewal, while the worker is connected. */
  readonly leaseMs: number;
  /** A worker aborts its signals within this time of losing contact. The store keeps its leases for at least as long. */
  readonly graceMs: number;
}

/** `blockMs` is the user's `leaseMs`, and `silenceMs` is the engine's timeout for a silent member. */
export function leaseTimes(blockMs: number, silenceMs: number): LeaseTimes {
  const graceMs = Math.min(blockMs, silenceMs);
  // A block may start just before a renewal, and renewals are less than half the grace period apart.
  return { leaseMs: blockMs + Math.ceil(graceMs / 2), graceMs };
}
