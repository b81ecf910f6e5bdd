/** Enough for the largest pages of several concurrent readers. */
const GENERATION_SIZE = 5_000;

/**
 * Remembers by offset the slots of the jobs that were read last, because a reader asks for their records next. An index
 * of all offsets would cost every job time and memory. A job may have left its slot since, so the caller must check it.
 */
export class RecentSlots {
  #current = new Map<number, number>();
  #previous: ReadonlyMap<number, number> | undefined;

  get(offset: number): number | undefined {
    return this.#current.get(offset) ?? this.#previous?.get(offset);
  }

  set(offset: number, slot: number): void {
    if (this.#current.size === GENERATION_SIZE) [this.#previous, this.#current] = [this.#current, new Map()];
    this.#current.set(offset, slot);
  }
}
