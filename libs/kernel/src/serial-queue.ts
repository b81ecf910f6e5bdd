import { ApiError } from './error.js';

/** A {@link SerialQueue} is at its limit. The code and `name` date from when the queue was called `Lane`. */
export class SerialQueueFull extends ApiError<'LANE_FULL'> {
  constructor(detail: string) {
    super('LANE_FULL', detail);
    this.name = 'LaneFull';
  }
}

/**
 * Runs asynchronous tasks one at a time, in submission order. Trunkline uses it in place of a mutex.
 *
 * There is no fairness between queues. A task that never settles blocks its queue permanently, so give it a deadline.
 */
export class SerialQueue {
  #tail: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  /** @param waitingMax The maximum number of tasks in the queue, including the running one. */
  constructor(
    readonly name: string,
    readonly waitingMax: number,
  ) {}

  /** The number of tasks in the queue, including the running one. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Runs `task` after all earlier ones. Rejects with the task's error, or immediately with {@link SerialQueueFull}. */
  run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#waiting === this.waitingMax) {
      return Promise.reject(new SerialQueueFull(`${this.name}: the queue is full (${this.waitingMax} pending tasks)`));
    }
    this.#waiting += 1;
    const result = this.#tail.then(task).finally(() => {
      this.#waiting -= 1;
    });
    this.#tail = result.catch(() => {}); // A failure goes to the task's caller and does not affect the next task.
    return result;
  }

  /** Resolves when every task that is currently in the queue has settled. Never rejects. */
  async idle(): Promise<void> {
    await this.#tail;
  }
}
