import type { Clock } from '@trunkline/kernel';

const WINDOW_MS = 500;
/** More messages than this within a window make a fast stream. */
const SINGLE_MESSAGES = 1_024;
const RUN_LENGTH = 32;

/**
 * Spreads messages without a key evenly over partitions. They take turns one by one, so that a few long jobs reach
 * different workers. In a fast stream they take turns in runs, which makes each partition's batches larger.
 */
export class KeylessRotation {
  #turn: number;
  #leftInRun = 0;
  #group: object | undefined;
  #recent = 0;
  #wasFast = false;
  #sinceMs = -Infinity;

  /** The first message goes to partition `first`, modulo the partition count. */
  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    first = 0,
  ) {
    this.#turn = first - 1;
  }

  /** A run does not end between consecutive messages of the same `group`. */
  next(partitionCount: number, group?: object): number {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.#sinceMs > WINDOW_MS) {
      this.#wasFast = this.#recent > SINGLE_MESSAGES && nowMs - this.#sinceMs < 2 * WINDOW_MS;
      this.#recent = 0;
      this.#sinceMs = nowMs;
    }
    this.#recent += 1;
    const isFast = this.#wasFast || this.#recent > SINGLE_MESSAGES;
    const continuesGroup = group !== undefined && group === this.#group;
    this.#group = group;
    if (!isFast || (this.#leftInRun <= 0 && !continuesGroup)) {
      this.#turn += 1;
      this.#leftInRun = RUN_LENGTH;
    }
    this.#leftInRun -= 1;
    return this.#turn % partitionCount;
  }
}
