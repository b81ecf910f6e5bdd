/** A holder's complete state. It replaces the previous one, so one message acquires, renews and releases permits. */
export interface PermitUpdate {
  readonly holderId: string;
  /** Rises with each update of this holder. A late update is ignored. */
  readonly sequence: number;
  /** The number of permits for all holders together. */
  readonly limit: number;
  /** The permits that the holder keeps. It gives back the others. */
  readonly inUse: number;
  /** The further permits that it could use now. */
  readonly wanted: number;
  /** The permits return to the pool if no update arrives for this long. */
  readonly leaseMs: number;
}

/** Ends the permits of a holder that has disconnected, before its lease does. */
export interface PermitGrace {
  /** The monotonic time at which they end, or `Infinity` while it is connected. */
  readonly endMs: () => number;
  /** Replaces its lease after a restart of the server. */
  readonly storedLeaseMs: number;
}

export interface PermitHolder {
  readonly held: number;
  readonly sequence: number;
  readonly leaseMs: number;
  readonly updatedMs: number;
  readonly grace?: PermitGrace;
}

/** A waiting holder loses its position if it does not repeat its request within this time. */
export const PERMIT_WAIT_MS = 1_000;

/** How often a holder renews its permits. */
export const PERMIT_RENEW_MS = 2_000;

/** The shortest grace period of permits. A holder may reconnect only with its next renewal, up to 2 s later. */
export const PERMIT_GRACE_MS_MIN = 4_000;

/** The leased permits of one concurrency limit. Waiting holders are served round-robin. Times must never decrease. */
export class PermitPool {
  readonly holders = new Map<string, PermitHolder>();
  /** The holders that want more, longest waiting first. One free permit is reserved for each. */
  readonly #waiting = new Set<string>();

  /** Returns the number of further permits that the holder gets. Call {@link expire} first. */
  update(
    { holderId, sequence, limit, inUse, wanted, leaseMs }: PermitUpdate,
    nowMs: number,
    grace?: PermitGrace,
  ): number {
    if (sequence <= (this.holders.get(holderId)?.sequence ?? -1)) return 0;
    let free = limit - inUse;
    for (const [id, { held }] of this.holders) if (id !== holderId) free -= held;
    for (const id of this.#waiting) {
      if (id === holderId) break;
      free -= 1;
    }
    const granted = Math.max(0, Math.min(wanted, free));
    if (granted > 0 || wanted === 0) this.#waiting.delete(holderId);
    if (granted < wanted) this.#waiting.add(holderId);
    this.holders.set(holderId, {
      held: inUse + granted,
      sequence,
      leaseMs,
      updatedMs: nowMs,
      ...(grace && { grace }),
    });
    return granted;
  }

  /** Removes the holders whose lease or grace period has ended, and returns the ids of those that had permits. */
  expire(nowMs: number): readonly string[] {
    const expired: string[] = [];
    for (const [id, { held, leaseMs, updatedMs, grace }] of this.holders) {
      if (nowMs - updatedMs >= Math.min(leaseMs, PERMIT_WAIT_MS)) this.#waiting.delete(id);
      if (nowMs - updatedMs < leaseMs && nowMs < (grace?.endMs() ?? Infinity)) continue;
      this.holders.delete(id);
      if (held > 0) expired.push(id);
    }
    return expired;
  }
}
