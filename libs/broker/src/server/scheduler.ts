import type { Clock } from '@trunkline/kernel';
import type { Defer } from './in-process-link.js';

/** Request handling may occupy the event loop for this long before sockets and timers are served again. */
export const TIME_SLICE_MS = 20;
const LIMITED_RUNNING_MAX = 2;

const WIDE_REQUEST_HEAP_BYTES = 256 * 1024;
const HEAP_BYTES_PER_MS = 128 * 1024;

/** Estimates the time of a wide request whose handler continues in promise callbacks, where it cannot be measured. */
export function estimatedAsyncMs(heapBytes: number): number {
  return heapBytes < WIDE_REQUEST_HEAP_BYTES ? 0 : heapBytes / HEAP_BYTES_PER_MS;
}

/**
 * Shares the event loop between requests. Once a time slice is used up, further work is queued, and each iteration of
 * the event loop runs one slice of it. Short and long tasks have a FIFO queue each, which alternate in going first, so
 * that a short task never waits behind many long ones. Cheap requests proceed without waiting.
 */
export class Scheduler {
  /** Increases with each time slice, so that a connection can tell how much of the current one it has used. */
  slice = 0;
  #usedMs = 0;
  #isScheduled = false;
  #isRunning = false;
  #limitedRunning = 0;
  readonly #limitedWaiting: (() => void)[] = [];
  readonly #short = new Set<() => void>();
  readonly #long = new Set<() => void>();

  constructor(
    private readonly clock: Clock,
    private readonly defer: Defer,
  ) {}

  /** Whether the current time slice is used up. */
  get isBusy(): boolean {
    return this.#usedMs >= TIME_SLICE_MS;
  }

  /** Counts time spent on a request. */
  charge(ms: number): void {
    this.#usedMs += ms;
    if (this.isBusy) this.#schedule();
  }

  /** Runs `task` in a later time slice. A task that is already queued keeps its position. */
  enqueue(task: () => void, expectedMs = Infinity): void {
    (expectedMs < TIME_SLICE_MS ? this.#short : this.#long).add(task);
    this.#schedule();
  }

  /** Runs `work` in a later time slice, and resolves with its result. */
  run<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.enqueue(() => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** Runs asynchronous work whose expensive steps cannot be timed, such as those after a disk read, a few at a time. */
  async runLimited<T>(work: () => Promise<T>): Promise<T> {
    if (this.#limitedRunning < LIMITED_RUNNING_MAX) this.#limitedRunning += 1;
    else await new Promise<void>((resolve) => this.#limitedWaiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#limitedWaiting.shift();
      if (next === undefined) this.#limitedRunning -= 1;
      else this.enqueue(next, 0);
    }
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isRunning) return;
    this.#isScheduled = true;
    this.defer(() => this.#runSlice());
  }

  #runSlice(): void {
    this.#isScheduled = false;
    this.#isRunning = true;
    this.#usedMs = 0;
    this.slice += 1;
    const startedMs = this.clock.monotonicMs();
    try {
      for (const queue of this.slice % 2 === 0 ? [this.#short, this.#long] : [this.#long, this.#short]) {
        for (const task of queue) {
          queue.delete(task);
          task();
          this.#usedMs = Math.max(this.#usedMs, this.clock.monotonicMs() - startedMs);
          if (this.isBusy) return;
        }
      }
    } finally {
      this.#isRunning = false;
      if (this.isBusy || this.#short.size + this.#long.size > 0) this.#schedule();
    }
  }
}
