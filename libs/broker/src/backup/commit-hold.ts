import type { Clock, Timer } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';

/** The longest stall of a send if the backup's process dies or loses its network during a cut. */
export const HOLD_MS_MAX = 500;

/** Keeps partitions from committing until it is released or expires. They still append and replicate. */
export class CommitHold {
  #timer: Timer | undefined;

  constructor(
    private readonly partitions: readonly Partition[],
    clock: Clock,
  ) {
    for (const partition of partitions) partition.holdCommits(true);
    this.#timer = clock.after(HOLD_MS_MAX, () => this.release());
  }

  get isActive(): boolean {
    return this.#timer !== undefined;
  }

  release(): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    for (const partition of this.partitions) partition.holdCommits(false);
  }
}
