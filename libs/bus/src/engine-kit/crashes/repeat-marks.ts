import type { Deliver, Delivery } from '../../core/engine.js';
import { isPostponement } from '../partitions/redelivery.js';
import type { PendingRetry } from '../partitions/progress.js';
import { MAX_RECORDED_OFFSETS } from './crash-record.js';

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
  #hasDelivered = false;

  /** The time of the previous owner's crash, until this owner delivers a message. */
  get untouchedCrashMs(): number | undefined {
    return this.#hasDelivered ? undefined : this.#crash?.atMs;
  }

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

  /** Counts a possible repeat that this owner has not started as interrupted, which its release tells the next owner. */
  passOn(delivery: Delivery): void {
    if (this.interrupted.size < MAX_RECORDED_OFFSETS && this.#takeSuspect(delivery))
      this.interrupted.add(delivery.offset);
  }

  deliver(delivery: Delivery, deliver: Deliver): Promise<void> {
    this.#hasDelivered = true;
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

  #take(delivery: Delivery): Delivery['repeatReason'] {
    if (this.interrupted.delete(delivery.offset)) return 'interrupted';
    return this.#takeSuspect(delivery) ? 'lease-expired' : undefined;
  }

  /** Whether the crashed owner may have started a message. This is true only once for each. */
  #takeSuspect({ offset, timestampMs, crashes = 0 }: Delivery): boolean {
    // The bus reports a recorded start by its crash count.
    if (this.#crash === undefined || crashes > 0) return false;
    const { atMs, cleared } = this.#crash;
    if (timestampMs > atMs || cleared.has(offset) || cleared.size >= MAX_POSSIBLE_REPEATS) return false;
    cleared.add(offset);
    return true;
  }
}
