import type { Clock, Logger } from '@trunkline/kernel';
import type { OutboxTable } from './outbox-table.js';
import type { Sql } from './sql.js';

/** A row of another bus is reported once it is this old, because that bus may have no relay. */
const STRANDED_MS = 60_000;
/** A row's time is the start of its transaction, so that of a long one is already old when its relay can first see it. */
const SEEN_MS = 2_000;
const CHECK_MS = 5_000;

/** Reports the rows of other servers that no relay sends. */
export class StrandedRows {
  #error: string | undefined;
  #checkedAtMs = -Infinity;

  constructor(private readonly deps: { readonly table: OutboxTable; readonly clock: Clock; readonly logger: Logger }) {}

  get error(): string | undefined {
    return this.#error;
  }

  clear(): void {
    this.#error = undefined;
  }

  /** `seenMs` is how long the relay has seen the same row as the oldest. */
  async check(sql: Sql, foreign: readonly string[], seenMs: number): Promise<void> {
    const { clock, table, logger } = this.deps;
    if (seenMs < SEEN_MS) return this.clear();
    if (foreign.length === 0 || clock.monotonicMs() - this.#checkedAtMs < CHECK_MS) return;
    const channel = await table.strandedChannel(sql, foreign, STRANDED_MS);
    this.#checkedAtMs = clock.monotonicMs();
    const error =
      channel &&
      `a message for ${channel} was written by a bus on another server, and has waited for over a minute; ` +
        `run that bus's relay, or let any relay send the waiting rows with: ${table.unlabelStatement}`;
    if (error !== undefined && this.#error === undefined) logger.error('the outbox has stranded rows', { error });
    this.#error = error;
  }
}
