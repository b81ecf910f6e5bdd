import type { Condition } from './operations.js';

export type Reservation = readonly [condition: Condition, enqueuedAtMs: number, dueAtMs: number, maxAttempts?: number];

/** The jobs that are reserved but not added yet. Grouping them by enqueue id saves a lookup from building a key. */
export class Reservations {
  readonly #byEnqueueId = new Map<string, Map<string, Reservation>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(id: string, enqueueId: string): boolean {
    return this.#byEnqueueId.get(enqueueId)?.has(id) === true;
  }

  set(id: string, enqueueId: string, reservation: Reservation): void {
    let ids = this.#byEnqueueId.get(enqueueId);
    if (ids === undefined) this.#byEnqueueId.set(enqueueId, (ids = new Map<string, Reservation>()));
    this.#size -= ids.size;
    this.#size += ids.set(id, reservation).size;
  }

  /** Removes a reservation and returns it. */
  take(id: string, enqueueId: string): Reservation | undefined {
    const ids = this.#byEnqueueId.get(enqueueId);
    const reservation = ids?.get(id);
    if (ids === undefined || reservation === undefined) return undefined;
    if (ids.size === 1) this.#byEnqueueId.delete(enqueueId);
    else ids.delete(id);
    this.#size -= 1;
    return reservation;
  }

  /** Drops the oldest until at most `sizeMax` remain. */
  trim(sizeMax: number): void {
    if (this.#size <= sizeMax) return;
    for (const [id, enqueueId] of this) {
      this.take(id, enqueueId);
      if (this.#size <= sizeMax) return;
    }
  }

  /** Oldest enqueue id first. Setting them in this order restores the same order. */
  *[Symbol.iterator](): Generator<readonly [id: string, enqueueId: string, reservation: Reservation]> {
    for (const [enqueueId, ids] of this.#byEnqueueId)
      for (const [id, reservation] of ids) yield [id, enqueueId, reservation];
  }
}
