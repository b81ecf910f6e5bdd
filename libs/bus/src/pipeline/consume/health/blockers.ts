import { type Clock, joinConditions } from '@trunkline/kernel';
import type { SubscriptionStatus } from '../../../core/engine.js';

/**
 * A blocker is dropped if it is not reported again within this time, which is longer than a backoff and the next
 * attempt can take. Another process must then have resolved it.
 */
const STALE_AFTER_MS = 600_000;
/** Twice the longest backoff of a message with an unknown version. Only another process can see that message succeed. */
const VERSION_STALE_AFTER_MS = 60_000;

interface Partition {
  readonly channel: string;
  readonly partition: number;
}

interface Blocker {
  readonly reason: string;
  /** `channel/partition` */
  readonly partition: string;
  readonly staleAtMs: number;
}

/**
 * Operations that a handler keeps retrying and cannot continue without, such as a dead-letter write. Health reports
 * them.
 */
export class Blockers {
  readonly #blockers = new Map<string, Blocker>();

  constructor(private readonly clock: Clock) {}

  /** Adds or renews a blocker. Call this after each failed attempt of the operation. */
  set(id: string, reason: string, { channel, partition }: Partition, staleAfterMs = STALE_AFTER_MS): void {
    const staleAtMs = this.clock.monotonicMs() + staleAfterMs;
    this.#blockers.set(id, { reason, partition: `${channel}/${partition}`, staleAtMs });
  }

  /** All messages of a partition with unknown versions share one blocker. Returns whether it was already set. */
  setUnknownVersion(reason: string, at: Partition): boolean {
    const id = `${at.channel}/${at.partition}/version`;
    const wasSet = this.clock.monotonicMs() < (this.#blockers.get(id)?.staleAtMs ?? -Infinity);
    this.set(id, reason, at, VERSION_STALE_AFTER_MS);
    return wasSet;
  }

  clear(id: string): void {
    this.#blockers.delete(id);
  }

  /** The blockers' reasons, oldest first. Blockers of partitions that are no longer `assigned` are dropped. */
  reason({ state, assigned }: SubscriptionStatus): string | undefined {
    // A reason may name its message's position. Blockers that differ only in that are shown as the oldest of them.
    const byCause = new Map<string, string>();
    for (const [id, { reason, partition, staleAtMs }] of this.#blockers) {
      const cause = reason.replace(id, '');
      // A subscription that has failed may list no partitions until it recovers.
      const isRevoked = state !== 'failed' && !assigned.includes(partition);
      if (isRevoked || this.clock.monotonicMs() >= staleAtMs) this.#blockers.delete(id);
      else if (!byCause.has(cause)) byCause.set(cause, reason);
    }
    return joinConditions([...byCause.values()]);
  }
}
