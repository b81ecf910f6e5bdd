import type { Clock } from '@trunkline/kernel';

/** Longer than a retry and its write can take. A blocker that is not reported again was resolved by another process. */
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

  /** Call it after each failed attempt. */
  set(id: string, reason: string, { channel, partition }: { channel: string; partition: number }): void {
    this.#blockers.set(id, { reason, partition: `${channel}/${partition}`, reportedMs: this.clock.monotonicMs() });
  }

  clear(id: string): void {
    this.#blockers.delete(id);
  }

  /** Adds a source of problems that do not belong to a partition. It returns undefined while there is none. */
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
