import { NumberMap } from '@trunkline/kernel';
import { type Lease, NONE, type Rows } from './rows.js';
import { SlotIndex } from './slot-index.js';

/** The available and leased jobs of each key, in order, as circular lists through the rows. */
export class KeyQueues {
  readonly #firsts = new SlotIndex((slot) => this.rows.key[slot]!);
  readonly #leased = new NumberMap<{ count: number; readonly holder: Lease }>();
  readonly #matches = (slot: number, key: number): boolean => this.rows.key[slot] === key;

  constructor(private readonly rows: Rows) {}

  /** `NONE` if the key has no job. */
  first(key: number): number {
    return this.#firsts.find(key, key, this.#matches);
  }

  /** Whether a job of the key has a lease. */
  isClosed(key: number): boolean {
    return this.#leased.get(key) !== undefined;
  }

  /** A lease of the claim that has closed the job's key. That lease itself may have ended. */
  holderOf(slot: number): Lease | undefined {
    return this.#leased.get(this.rows.key[slot]!)?.holder;
  }

  countLease(lease: Lease, change: 1 | -1): void {
    const key = this.rows.key[lease.slot]!;
    const leased = this.#leased.get(key);
    if (leased === undefined) this.#leased.set(key, { count: 1, holder: lease });
    else if ((leased.count += change) === 0) this.#leased.delete(key);
  }

  reserve(keyCount: number): void {
    this.#firsts.reserve(keyCount);
  }

  /** The job after this one in its key, and for the last job the first. `NONE` if it is not in a list. */
  next(slot: number): number {
    return this.rows.isInKey[slot] === 0 ? NONE : slot + this.rows.nextInKey[slot]!;
  }

  /** Returns whether it is the first job of its key. */
  append(slot: number): boolean {
    const { key, previousInKey, isInKey } = this.rows;
    const first = this.first(key[slot]!);
    isInKey[slot] = 1;
    if (first === NONE) {
      this.#firsts.add(slot);
      this.#link(slot, slot);
      return true;
    }
    this.#link(first + previousInKey[first]!, slot);
    this.#link(slot, first);
    return false;
  }

  /** Does nothing if the job is not in its key's list. */
  remove(slot: number): void {
    const { key, previousInKey, isInKey } = this.rows;
    const next = this.next(slot);
    if (next === NONE) return;
    if (next === slot) this.#firsts.remove(slot);
    else if (this.first(key[slot]!) === slot) this.#firsts.replace(slot, next);
    this.#link(slot + previousInKey[slot]!, next);
    isInKey[slot] = 0;
  }

  /** Links are distances, so keys with one job never write them, and their pages take no memory. */
  #link(slot: number, next: number): void {
    const { previousInKey, nextInKey } = this.rows;
    if (nextInKey[slot] !== next - slot) nextInKey[slot] = next - slot;
    if (previousInKey[next] !== slot - next) previousInKey[next] = slot - next;
  }
}
