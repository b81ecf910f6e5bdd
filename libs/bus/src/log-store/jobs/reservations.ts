import type { Condition } from './operations.js';

export type Reservation = readonly [condition: Condition, enqueuedAtMs: number, dueAtMs: number];

/** The jobs that are reserved but not added yet. They are grouped by run, so that a lookup builds no key. */
export class Reservations {
  readonly #runs = new Map<string, Map<string, Reservation>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(id: string, run: string): boolean {
    return this.#runs.get(run)?.has(id) === true;
  }

  set(id: string, run: string, reservation: Reservation): void {
    let ids = this.#runs.get(run);
    if (ids === undefined) this.#runs.set(run, (ids = new Map<string, Reservation>()));
    this.#size -= ids.size;
    this.#size += ids.set(id, reservation).size;
  }

  /** Removes a reservation and returns it. */
  take(id: string, run: string): Reservation | undefined {
    const ids = this.#runs.get(run);
    const reservation = ids?.get(id);
    if (ids === undefined || reservation === undefined) return undefined;
    if (ids.size === 1) this.#runs.delete(run);
    else ids.delete(id);
    this.#size -= 1;
    return reservation;
  }

  /** Drops the oldest until at most `sizeMax` remain. */
  trim(sizeMax: number): void {
    if (this.#size <= sizeMax) return;
    for (const [id, run] of this) {
      this.take(id, run);
      if (this.#size <= sizeMax) return;
    }
  }

  /** Oldest run first. Setting them in this order restores the same order. */
  *[Symbol.iterator](): Generator<readonly [id: string, run: string, reservation: Reservation]> {
    for (const [run, ids] of this.#runs) for (const [id, reservation] of ids) yield [id, run, reservation];
  }
}
