import { type OutboxTable, type Poll, RECHECKED_POSITIONS, type RowSearch, type TableEnd } from './outbox-table.js';
import type { Sql } from './sql.js';

/**
 * Lets a relay start its searches after the backlog of another server, whose labels it would otherwise read in every poll.
 *
 * A transaction can commit a low position late. So a position is passed only by a poll that has started after the end of
 * all transactions that were writing to the table when that position had been assigned.
 */
export class ForeignBacklog {
  #labels = '';
  #from = 0;
  #recheckFrom = 0;
  /** No open transaction has a row before this position. */
  #committedBefore = 0;
  /** The end of the table that becomes `#committedBefore` once its writers have ended. */
  #awaited: TableEnd | undefined;

  constructor(private readonly table: OutboxTable) {}

  /** The labels change when a bus learns its cluster id, which can make earlier rows its own. */
  search(foreign: readonly string[]): RowSearch {
    if (foreign.join() !== this.#labels) this.#forget();
    this.#labels = foreign.join();
    return { foreign, from: this.#from, recheckFrom: this.#recheckFrom };
  }

  /** Call it with the result of each `search`. */
  async advance(sql: Sql, { oldest = Infinity, oldestForeign, last = 0 }: Poll): Promise<void> {
    const isLong = oldestForeign !== undefined && last - oldestForeign > RECHECKED_POSITIONS;
    // A passed row becomes this relay's when an operator adopts it, or when it is retried after a rejection.
    if (!isLong || oldest < this.#from) return this.#forget();
    this.#from = Math.min(oldest, Math.max(this.#from, this.#committedBefore));
    const next = this.#recheckFrom + RECHECKED_POSITIONS;
    this.#recheckFrom = next < this.#from ? Math.max(next, oldestForeign) : oldestForeign;
    const end = await this.table.end(sql);
    this.#awaited ??= end;
    if (!this.#awaited.writers.isDisjointFrom(end.writers)) return;
    [this.#committedBefore, this.#awaited] = [this.#awaited.position, end];
  }

  #forget(): void {
    [this.#from, this.#committedBefore, this.#awaited] = [0, 0, undefined];
  }
}
