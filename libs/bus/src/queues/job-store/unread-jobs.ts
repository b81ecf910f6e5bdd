import type { Clock } from '@trunkline/kernel';
import { RESULT_GRACE_MS } from '../job-retention.js';

const GENERATION_SIZE = 20_000;

/** The jobs that this process has just enqueued, and whose outcome it has not read. Retention must not hide those. */
export class UnreadJobs {
  /** When each was enqueued, on the monotonic clock. */
  #recent = new Map<string, number>();
  #older = new Map<string, number>();

  constructor(private readonly clock: Clock) {}

  add(id: string): void {
    if (this.#recent.size >= GENERATION_SIZE) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(id, this.clock.monotonicMs());
  }

  has(id: string): boolean {
    const addedMs = this.#recent.get(id) ?? this.#older.get(id);
    return addedMs !== undefined && this.clock.monotonicMs() < addedMs + RESULT_GRACE_MS;
  }

  delete(id: string): void {
    this.#recent.delete(id);
    this.#older.delete(id);
  }
}
