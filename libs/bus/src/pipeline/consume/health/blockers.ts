import type { Clock } from '@trunkline/kernel';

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
  readonly #sources: (() => string | undefined)[] = [];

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

  /**
   * Adds a source of problems that do not belong to a partition. The source returns undefined while there is no
   * problem.
   */
  watch(source: (() => string | undefined) | undefined): void {
    if (source !== undefined) this.#sources.push(source);
  }

  /** The reason of the oldest blocker. Blockers of partitions that are no longer `assigned` are dropped. */
  reason(assigned: readonly string[]): string | undefined {
    for (const [id, { reason, partition, staleAtMs }] of this.#blockers) {
      if (assigned.includes(partition) && this.clock.monotonicMs() < staleAtMs) return reason;
      this.#blockers.delete(id);
    }
    return this.#sources.map((source) => source()).find((reason) => reason !== undefined);
  }
}
