import type { Logger } from '@trunkline/kernel';
import { TrunklineError } from './errors/error.js';
import { closeIterator } from './iterators.js';

/** The operations other than sends and calls that the application is waiting for, which a shutdown gives up in an outage. */
export class PendingOperations {
  readonly #pending = new Set<{ readonly subject: string; readonly reject: (error: TrunklineError) => void }>();

  constructor(private readonly logger: Logger) {}

  /** Settles like `operation`, unless `failPending` is called first. `subject` is a name for the error and the log. */
  track<T>(subject: string, operation: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const entry = { subject, reject };
      this.#pending.add(entry);
      void operation.then(resolve, reject).finally(() => this.#pending.delete(entry));
    });
  }

  /** Like `track`, for each step of a generator. */
  async *trackEach<T>(subject: string, items: AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
    for (;;) {
      const step = await this.track(subject, items.next()).catch((reason: unknown) => {
        closeIterator(items); // This takes effect only after the pending step, so it is not awaited.
        throw reason;
      });
      if (step.done === true) return;
      let isWanted = false;
      try {
        yield step.value;
        isWanted = true;
      } finally {
        if (!isWanted) await this.track(subject, items.return());
      }
    }
  }

  failPending(): void {
    const pending = [...this.#pending];
    if (pending.length === 0) return;
    this.#pending.clear();
    const detail = 'the shutdown reached its deadline; the operation may or may not have taken effect';
    for (const { subject, reject } of pending)
      reject(new TrunklineError('ENGINE_UNAVAILABLE', `${subject}: ${detail}`));
    const subjects = [...new Set(pending.map(({ subject }) => subject))].join(', ');
    this.logger.warn('shutdown gave up operations at its deadline', { operations: pending.length, subjects });
  }
}
