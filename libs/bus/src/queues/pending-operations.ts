import type { Logger } from '@trunkline/kernel';
import { TrunklineError } from '../core/errors/error.js';

/** The operations on jobs, sets, tenants and stored schedules that callers are waiting for. */
export class PendingOperations {
  readonly #pending = new Set<{ readonly queue: string; readonly reject: (error: TrunklineError) => void }>();

  constructor(private readonly logger: Logger) {}

  /** Settles like `operation`, unless `failPending` is called first. */
  track<T>(queue: string, operation: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const entry = { queue, reject };
      this.#pending.add(entry);
      void operation.then(resolve, reject).finally(() => this.#pending.delete(entry));
    });
  }

  failPending(): void {
    const pending = [...this.#pending];
    if (pending.length === 0) return;
    this.#pending.clear();
    const detail = 'the shutdown reached its deadline; the operation may or may not have taken effect';
    for (const { queue, reject } of pending) reject(new TrunklineError('ENGINE_UNAVAILABLE', `${queue}: ${detail}`));
    const queues = [...new Set(pending.map(({ queue }) => queue))].join(', ');
    this.logger.warn('shutdown gave up operations on jobs at its deadline', { operations: pending.length, queues });
  }
}
