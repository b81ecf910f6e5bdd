import { NumberMap } from '@trunkline/kernel';
import { NONE, type Rows } from './rows.js';
import { SlotIndex } from './slot-index.js';

/** The available and leased jobs of each key, in order, as circular lists through the rows. */
export class KeyQueues {
  readonly #firsts = new SlotIndex((slot) => this.rows.key[slot]!);
  readonly #leased = new NumberMap<{ count: number }>();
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

  countLease(key: number, change: 1 | -1): void {
    const leased = this.#leased.get(key);
    if (leased === undefined) this.#leased.set(key, { count: 1 });
    else if ((leased.count += change) === 0) this.#leased.delete(key);
  }

  append(slot: number): void {
    const { key, previousInKey, nextInKey } = this.rows;
    let first = this.first(key[slot]!);
    if (first === NONE) {
      this.#firsts.add(slot);
      first = previousInKey[slot] = slot;
    }
    const last = previousInKey[first]!;
    nextInKey[last] = previousInKey[first] = slot;
    previousInKey[slot] = last;
    nextInKey[slot] = first;
  }

  /** Does nothing if the job is not in its key's list. */
  remove(slot: number): void {
    const { key, previousInKey, nextInKey } = this.rows;
    const next = nextInKey[slot]!;
    if (next === NONE) return;
    if (next === slot) this.#firsts.remove(slot);
    else if (this.first(key[slot]!) === slot) this.#firsts.replace(slot, next);
    nextInKey[previousInKey[slot]!] = next;
    previousInKey[next] = previousInKey[slot]!;
    nextInKey[slot] = NONE;
  }
}
