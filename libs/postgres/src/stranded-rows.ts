import type { EngineRole } from '@trunkline/bus/engine';
import type { Clock, Logger } from '@trunkline/kernel';
import type { OutboxServers } from './outbox-servers.js';
import type { OutboxTable } from './outbox-table.js';
import type { Sql } from './sql.js';

/**
 * A row of another server is reported once it has been the oldest for this long, because its bus may have no relay. Its age
 * would not show that: the rows of a long transaction, or of a backlog that is shrinking, are old too.
 */
const STRANDED_MS = 60_000;

interface StrandedDependencies {
  readonly table: OutboxTable;
  readonly servers: OutboxServers;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Reports the rows of other servers that no relay sends. */
export class StrandedRows {
  #oldest: { readonly position: number; readonly seenAtMs: number; error?: string } | undefined;

  constructor(
    private readonly deps: StrandedDependencies,
    private readonly role: EngineRole = 'topics',
  ) {}

  get error(): string | undefined {
    return this.#oldest?.error;
  }

  /** `position` is that of the table's oldest waiting row, if that belongs to another server. */
  async check(sql: Sql, position: number | undefined): Promise<void> {
    const { clock, table, servers, logger } = this.deps;
    if (position === undefined) return void (this.#oldest = undefined);
    if (this.#oldest?.position !== position) this.#oldest = { position, seenAtMs: clock.monotonicMs() };
    const oldest = this.#oldest;
    if (oldest.error !== undefined || clock.monotonicMs() - oldest.seenAtMs < STRANDED_MS) return;
    const [row, own] = [await table.destinationOf(sql, position), servers.rowLabel(this.role)];
    if (row === undefined || own === undefined) return;
    oldest.error =
      `a message for ${row.channel} was written by a bus on another server, and has waited for over a minute; ` +
      `run that bus's relay, or, if this server has replaced that one, adopt its rows with: ` +
      table.relabelStatement(row.label, own);
    logger.error('the outbox has stranded rows', { error: oldest.error });
  }
}
