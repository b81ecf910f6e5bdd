import { NumberMap } from '@trunkline/kernel';
import { type Lease, NONE, type Rows } from './rows.js';
import { SlotIndex } from './slot-index.js';

const NO_SLOTS: readonly number[] = [];

/**
 * The available and leased jobs of each key and priority, in order, as circular lists through the rows. A lease closes
 * all the lists of its key.
 */
export class KeyQueues {
  readonly #firsts = new SlotIndex((slot) => this.rows.key[slot]!);
  /** The first jobs that have a `baseKey`, by its sum with their priority. */
  readonly #urgentFirsts = new SlotIndex((slot) => this.#urgentHash(slot));
  /** The priorities that those have had, highest first. */
  #urgentPriorities: number[] = [];
  /** A lease counts under its job's `key` and `baseKey`. */
  readonly #leased = new NumberMap<{ count: number; readonly holder: Lease }>();
  readonly #matches = (slot: number, key: number): boolean => this.rows.key[slot] === key;
  readonly #matchesUrgent = (slot: number, hash: number): boolean => this.#urgentHash(slot) === hash;

  constructor(private readonly rows: Rows) {}

  /** `NONE` if the key has no job. */
  first(key: number): number {
    return this.#firsts.find(key, key, this.#matches);
  }

  /** The first jobs of the other priorities of a job's key, highest priority first. */
  rivalsOf(slot: number): readonly number[] {
    const { key, baseKey, priority } = this.rows;
    if (key[slot] === 0 || (this.#urgentPriorities.length === 0 && baseKey[slot] === 0)) return NO_SLOTS;
    return this.firstsOf(baseKey[slot] || key[slot]!).filter((first) => priority[first] !== priority[slot]);
  }

  /** The first job of each priority, highest first. `base` is the key's hash at the lowest priority. */
  firstsOf(base: number): number[] {
    const urgent = this.#urgentPriorities.map((each) =>
      this.#urgentFirsts.find(base + each, base + each, this.#matchesUrgent),
    );
    return [...urgent, this.first(base)].filter((first) => first !== NONE);
  }

  /** Whether any job with this job's key has a lease. */
  isClosed(slot: number): boolean {
    const { key, baseKey } = this.rows;
    if (this.#leased.get(key[slot]!) !== undefined) return true;
    return baseKey[slot] !== 0 && this.#leased.get(baseKey[slot]!) !== undefined;
  }

  /** A lease of each claim that has closed the job's key. That lease itself may have ended. */
  holdersOf(slot: number): Lease[] {
    const { key, baseKey } = this.rows;
    return key[slot] === 0 ? [] : [key[slot]!, baseKey[slot]!].flatMap((each) => this.#leased.get(each)?.holder ?? []);
  }

  countLease(lease: Lease, change: 1 | -1): void {
    const { key, baseKey } = this.rows;
    this.#count(key[lease.slot]!, lease, change);
    if (baseKey[lease.slot] !== 0) this.#count(baseKey[lease.slot]!, lease, change);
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
      this.#indexUrgent(slot);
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
    if (next === slot || this.first(key[slot]!) === slot) this.#removeFirst(slot, next);
    this.#link(slot + previousInKey[slot]!, next);
    isInKey[slot] = 0;
  }

  #removeFirst(slot: number, next: number): void {
    if (this.rows.baseKey[slot] !== 0) this.#urgentFirsts.remove(slot);
    if (next === slot) return this.#firsts.remove(slot);
    this.#firsts.replace(slot, next);
    this.#indexUrgent(next);
  }

  #indexUrgent(first: number): void {
    if (this.rows.baseKey[first] === 0) return;
    const priority = this.rows.priority[first]!;
    this.#urgentFirsts.add(first);
    if (this.#urgentPriorities.includes(priority)) return;
    this.#urgentPriorities = [...this.#urgentPriorities, priority].sort((a, b) => a - b);
  }

  #urgentHash(slot: number): number {
    return this.rows.baseKey[slot]! + this.rows.priority[slot]!;
  }

  #count(key: number, lease: Lease, change: 1 | -1): void {
    const leased = this.#leased.get(key);
    if (leased === undefined) this.#leased.set(key, { count: 1, holder: lease });
    else if ((leased.count += change) === 0) this.#leased.delete(key);
  }

  /** Links are distances, so keys with one job never write them, and their pages take no memory. */
  #link(slot: number, next: number): void {
    const { previousInKey, nextInKey } = this.rows;
    if (nextInKey[slot] !== next - slot) nextInKey[slot] = next - slot;
    if (previousInKey[next] !== slot - next) previousInKey[next] = slot - next;
  }
}
