import type { Eviction } from '@trunkline/job-store';

/** A queue's use of the memory. */
export interface MemoryUser {
  /**
   * It is loading or offloading, and may soon need much less. No job is evicted for its sake meanwhile, and none is
   * rejected unless the store is overdrawn.
   */
  readonly isShrinking: boolean;
  /** It is replaying its journal, so its size may be that of a backlog that has since been drained. */
  readonly isReplaying: boolean;
  /** Forgets finished jobs, charges its new size, and returns their number. */
  evict(eviction: Eviction): number;
}

/** Fractions of the limit. */
const LEVEL = {
  /** From here on, queues offload. It is also what they may grow by together between two sweeps. */
  offload: 1 / 8,
  /** An eviction goes on until here, so that it is not repeated for each new job. */
  evicted: 0.95,
  /** Divided among the queues. A queue within its part keeps its finished jobs, and always takes new ones. */
  guaranteed: 1 / 4,
  /** From here on, only such queues take new jobs. */
  overdrawn: 1.25,
  /** From here on, a full queue takes no schedules or seals either. */
  exhausted: 2,
} as const;
/** The latest finished jobs stay for this long, as many as fit the queue's guaranteed part at this size. */
const SPARED = { ms: 60_000, bytesPerJob: 1_000 } as const;

/** Divides `trunkline.job.store.max.bytes` among the queues that a broker leads. */
export class JobMemory {
  bytes = 0;
  readonly #users = new Map<MemoryUser, number>();

  constructor(
    readonly bytesMax: number,
    private readonly onEvicted: (count: number) => void,
  ) {}

  get isFull(): boolean {
    return this.bytes > 0 && this.bytes >= this.bytesMax;
  }

  get isExhausted(): boolean {
    return this.bytes >= LEVEL.exhausted * this.bytesMax;
  }

  get needsOffloading(): boolean {
    return this.bytes >= LEVEL.offload * this.bytesMax;
  }

  /** What one queue may grow by between two sweeps. */
  get sweepIntervalBytes(): number {
    return LEVEL.offload * this.#equalShare;
  }

  charge(user: MemoryUser, bytes: number): void {
    this.bytes += bytes - (this.#users.get(user) ?? 0);
    this.#users.set(user, bytes);
  }

  remove(user: MemoryUser): void {
    this.charge(user, 0);
    this.#users.delete(user);
  }

  /** Whether a queue must reject new jobs. In a full store, at least one has its equal share or more. */
  rejects(user: MemoryUser): boolean {
    if (!this.isFull) return false;
    const bytes = this.#users.get(user) ?? 0;
    if (bytes < LEVEL.guaranteed * this.#equalShare) return false;
    return this.#isOverdrawnFor(user) || (bytes >= this.#equalShare && this.#settledBytes >= this.bytesMax);
  }

  /** Evicts finished jobs if the store is full: from the largest queues first, and failed jobs last. */
  reclaim(): void {
    if (!this.isFull) return;
    const settledBytes = this.#settledBytes;
    if (settledBytes < this.bytesMax) return;
    const targetBytes = this.bytes - settledBytes + LEVEL.evicted * this.bytesMax;
    const guaranteedBytes = LEVEL.guaranteed * this.#equalShare;
    const spared = { sparedCount: Math.floor(guaranteedBytes / SPARED.bytesPerJob), sparedMs: SPARED.ms };
    const largest = this.#settled.filter(([, bytes]) => bytes > guaranteedBytes).sort((a, b) => b[1] - a[1]);
    let count = 0;
    for (const isOfFailed of [false, true]) {
      for (const [user] of largest) {
        const bytes = Math.min(this.bytes - targetBytes, this.#users.get(user)! - guaranteedBytes);
        if (bytes > 0) count += user.evict({ ...spared, isOfFailed, bytes });
      }
      if (count > 0) return this.onEvicted(count);
    }
  }

  /** The replays of other queues count only in an exhausted store. */
  #isOverdrawnFor(user: MemoryUser): boolean {
    let counted = 0;
    for (const [each, bytes] of this.#users) if (each === user || !each.isReplaying) counted += bytes;
    return counted >= LEVEL.overdrawn * this.bytesMax || this.isExhausted;
  }

  get #settled(): [MemoryUser, number][] {
    return [...this.#users].filter(([user]) => !user.isShrinking);
  }

  get #settledBytes(): number {
    return this.#settled.reduce((sum, [, bytes]) => sum + bytes, 0);
  }

  get #equalShare(): number {
    return this.bytesMax / Math.max(1, this.#users.size);
  }
}
