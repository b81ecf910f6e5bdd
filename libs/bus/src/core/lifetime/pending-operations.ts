import { InFlight, type Placed } from '@trunkline/kernel';
import { TrunklineError } from '../errors/error.js';
import { closeIterator } from '../iterators.js';

interface Operation extends Placed {
  readonly sequence: number;
  readonly subject: string;
  readonly reject: (error: TrunklineError) => void;
}

/** Waits of the application that a shutdown can give up, whatever they are waiting for. */
export class PendingOperations {
  readonly #pending = new InFlight<Operation>();
  #sequence = 0;

  /** Identifies the one that has taken longest. */
  get oldest(): object | undefined {
    return this.#inOrder()[0];
  }

  /** Settles like `operation`, unless `failAll` is called first. `subject` is a name for the error and the log. */
  track<T>(subject: string, operation: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const entry = { place: undefined, sequence: this.#sequence++, subject, reject };
      this.#pending.add(entry);
      operation.then(
        (value) => {
          this.#pending.delete(entry);
          resolve(value);
        },
        (reason: unknown) => {
          this.#pending.delete(entry);
          reject(reason);
        },
      );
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

  /** Rejects each one with `ENGINE_UNAVAILABLE`, and returns its subject. */
  failAll(detail: string): readonly string[] {
    const pending = this.#inOrder();
    for (const operation of pending) this.#pending.delete(operation);
    for (const { subject, reject } of pending)
      reject(new TrunklineError('ENGINE_UNAVAILABLE', `${subject}: ${detail}`));
    return pending.map(({ subject }) => subject);
  }

  #inOrder(): Operation[] {
    return [...this.#pending].toSorted((one, other) => one.sequence - other.sequence);
  }
}
