import type { OutboxRow } from './outbox-row.js';
import type { SendResult } from './outbox-send.js';
import type { OutboxTable } from './outbox-table.js';
import type { Sql } from './sql.js';

/** The rows that a relay has sent, until their deletion has committed. If that fails, they are not sent again. */
export class SentRows {
  /** The time of writing, by position. A position alone is reused after a TRUNCATE, a restore or a failover. */
  readonly #writtenAt = new Map<string, string>();

  constructor(private readonly table: OutboxTable) {}

  get isEmpty(): boolean {
    return this.#writtenAt.size === 0;
  }

  add(rows: readonly OutboxRow[], results: readonly SendResult[]): void {
    const sent = new Set(results.flatMap((result) => result.sent));
    for (const { position, writtenAt } of rows) if (sent.has(position)) this.#writtenAt.set(position, writtenAt);
  }

  /** Deletes the rows of a transaction that failed after it had sent them. */
  async removeAgain(sql: Sql): Promise<void> {
    const found = await this.table.existing(sql, [...this.#writtenAt.keys()]);
    const same = [...found.keys()].filter((position) => found.get(position) === this.#writtenAt.get(position));
    await this.table.removeOrThrow(sql, same);
  }

  clear(): void {
    this.#writtenAt.clear();
  }
}
