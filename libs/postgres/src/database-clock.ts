import type { Clock } from '@trunkline/kernel';
import { type Sql, rowsOf } from './sql.js';

/** The database's time in milliseconds since the epoch. Unlike `now()`, it advances during a transaction. */
export const DATABASE_NOW_MS = 'floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint';

/** The offset changes only by more than this. Otherwise jitter could swap the due times of jobs in adjacent batches. */
const TOLERANCE_MS = 10;

/** Converts times of the database's clock to those of a local one. */
export class DatabaseClock {
  /** The database's time less the local one. */
  #offsetMs = 0;

  /** Compares the clocks, and resolves with the conversion. A time that has passed stays in the past. */
  async toLocal(sql: Sql, local: Clock): Promise<(databaseMs: number) => number> {
    const sentMs = local.monotonicMs();
    const [row] = await rowsOf(sql, `SELECT ${DATABASE_NOW_MS}::text AS now`, []);
    const databaseNowMs = Number(row?.['now']);
    const localNowMs = local.nowMs();
    // The database has read its clock at some point during the query, which bounds the offset.
    const leastMs = databaseNowMs - localNowMs;
    const mostMs = leastMs + local.monotonicMs() - sentMs;
    if (this.#offsetMs < leastMs - TOLERANCE_MS || this.#offsetMs > mostMs + TOLERANCE_MS) this.#offsetMs = leastMs;
    return (databaseMs) => Math.min(databaseMs - this.#offsetMs, databaseMs <= databaseNowMs ? localNowMs : Infinity);
  }
}
