import type { Clock } from '@trunkline/kernel';

/**
 * A blocker is dropped if it is not reported again within this time, which is longer than a backoff and the next
 * attempt can take. Another process must then have resolved it.
 */
const STALE_AFTER_MS = 600_000;

interface Blocker {
  readonly reason: string;
  /** `channel/partition` */
  readonly partition: string;
  readonly reportedMs: number;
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
  set(id: string, reason: string, { channel, partition }: { channel: string; partition: number }): void {
    this.#blockers.set(id, { reason, partition: `${channel}/${partition}`, reportedMs: this.clock.monotonicMs() });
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
    for (const [id, { reason, partition, reportedMs }] of this.#blockers) {
      if (assigned.includes(partition) && this.clock.monotonicMs() - reportedMs < STALE_AFTER_MS) return reason;
      this.#blockers.delete(id);
    }
    return this.#sources.map((source) => source()).find((reason) => reason !== undefined);
  }
}
