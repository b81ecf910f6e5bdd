import type { Deliver, Delivery } from '../../core/engine.js';
import { isPostponement } from '../partitions/redelivery.js';
import type { PendingRetry } from '../partitions/progress.js';

/** The most messages of a partition that are reported as possible repeats after one crash. */
const MAX_POSSIBLE_REPEATS = 1_000;

/**
 * Sets `Delivery.repeatReason` for the messages of one partition.
 *
 * Interrupted runs are known exactly. An owner that crashes has usually not recorded its starts, so every unfinished
 * message that existed while it was alive counts as a repeat.
 */
export class RepeatMarks {
  readonly interrupted = new Set<number>();
  /** `cleared` holds the offsets that were reported, or cannot have been running. */
  #crash: { readonly atMs: number; readonly cleared: Set<number> } | undefined;

  get isEmpty(): boolean {
    return this.#crash === undefined && this.interrupted.size === 0;
  }

  /** The previous owner did not release the partition, and started nothing after `atMs`. */
  ownerCrashed(atMs: number, retries: readonly PendingRetry[]): void {
    this.#crash = { atMs, cleared: new Set(retries.filter(({ dueMs }) => dueMs > atMs).map(({ offset }) => offset)) };
  }

  /** Call once the position is past every message that the previous owner may have started. */
  forgetBefore(position: number): void {
    this.#crash = undefined;
    for (const offset of this.interrupted) if (offset < position) this.interrupted.delete(offset);
  }

  deliver(delivery: Delivery, deliver: Deliver): Promise<void> {
    const repeatReason = this.#take(delivery);
    if (repeatReason === undefined) return deliver(delivery);
    return deliver({ ...delivery, repeatReason }).catch((reason: unknown) => {
      // The repeat is still to come.
      if (isPostponement(reason)) {
        if (repeatReason === 'interrupted') this.interrupted.add(delivery.offset);
        else this.#crash?.cleared.delete(delivery.offset);
      }
      throw reason;
    });
  }

  #take({ offset, timestampMs, crashes = 0 }: Delivery): Delivery['repeatReason'] {
    if (this.interrupted.delete(offset)) return 'interrupted';
    // The bus reports a recorded start by its crash count.
    if (this.#crash === undefined || crashes > 0) return undefined;
    const { atMs, cleared } = this.#crash;
    if (timestampMs > atMs || cleared.has(offset) || cleared.size >= MAX_POSSIBLE_REPEATS) return undefined;
    cleared.add(offset);
    return 'lease-expired';
  }
}
