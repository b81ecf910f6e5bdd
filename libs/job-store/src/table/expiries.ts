import { ObjectHeap, isDueEarlier } from '@trunkline/kernel';
import { NONE } from './rows.js';

/** An estimate. */
const EXPIRY_BYTES = 120;

interface Expiry {
  readonly atMs: number;
  heapIndex: number;
}

/** The expiry times of unfinished jobs. It needs no timer, because only an admission depends on them. */
export class Expiries {
  readonly #bySlot = new Map<number, Expiry>();
  /** Each job that is not running is in this heap, or is counted in `#passed`. */
  readonly #pending = new ObjectHeap<Expiry>(isDueEarlier);
  #passed = 0;

  get sizeBytes(): number {
    return this.#bySlot.size * EXPIRY_BYTES;
  }

  of(slot: number): number | undefined {
    return this.#find(slot)?.atMs;
  }

  /** The job must not be counted as waiting. */
  set(slot: number, atMs: number | undefined): void {
    if (atMs !== undefined) this.#bySlot.set(slot, { atMs, heapIndex: NONE });
    else if (this.#bySlot.size > 0) this.#bySlot.delete(slot);
  }

  countWaiting(slot: number, change: 1 | -1): void {
    const expiry = this.#find(slot);
    if (expiry === undefined) return;
    if (change === 1) this.#pending.put(expiry);
    else if (expiry.heapIndex === NONE) this.#passed -= 1;
    else this.#pending.remove(expiry);
  }

  /** Whether at least this many waiting jobs have expired. */
  havePassed(count: number, nowMs: number): boolean {
    for (; this.#passed < count && (this.#pending.first?.atMs ?? Infinity) <= nowMs; this.#passed++) {
      this.#pending.remove(this.#pending.first!);
    }
    return this.#passed >= count;
  }

  #find(slot: number): Expiry | undefined {
    return this.#bySlot.size === 0 ? undefined : this.#bySlot.get(slot);
  }
}
