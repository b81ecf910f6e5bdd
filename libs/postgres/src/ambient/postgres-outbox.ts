import { type Bus, TrunklineError } from '@trunkline/bus';
import { type Names, OUTBOX_TOKENS, type OutboxOption, checkOptionNames } from '@trunkline/bus/engine';
import { InboxTable } from '../inbox-table.js';
import { INBOX_TABLE, PostgresInbox } from '../inbox.js';
import { OUTBOX_TABLE } from '../outbox-core.js';
import { OutboxTable } from '../outbox-table.js';
import { PostgresOutbox } from '../outbox.js';
import { type Sql, tableName } from '../sql.js';
import { AmbientOutbox } from './ambient-outbox.js';
import type { PostgresOutboxOptions } from './options.js';
import { type RequiredTable, definitionOf } from './start-check.js';

OUTBOX_TOKENS.add(PostgresOutbox).add(PostgresInbox);

const NAMES: Names<PostgresOutboxOptions> = {
  current: true,
  transaction: true,
  table: true,
  pollMs: true,
  batchSize: true,
  inbox: { table: true, retentionMs: true },
};

/** The result of {@link postgresOutbox}. */
export interface PostgresOutboxConfig extends OutboxOption {
  /** The SQL statements that create the tables of the outbox and the inbox. Run them in a migration. */
  readonly definition: string;
}

/**
 * Creates the `outbox` option of a bus. Inside a database transaction, `bus.publish` and `bus.enqueue` then write to a
 * table, and their messages are sent if and only if it commits. The bus runs the relay, and its Nest module provides
 * `PostgresOutbox` and `PostgresInbox`.
 *
 * Start-up fails if a table is missing. For Prisma and TypeORM, use `prismaOutbox` or `typeOrmOutbox` instead.
 *
 * @throws {TrunklineError} `MISUSE` for an invalid option.
 * @example
 * outbox: postgresOutbox({
 *   current: () => storage.getStore()?.client, // after a rollback, its queries must reject
 *   transaction: (run) => runInNewTransaction(run),
 * });
 */
export function postgresOutbox<S extends Sql>(options: PostgresOutboxOptions<S>): PostgresOutboxConfig {
  return outboxConfig('postgresOutbox', options, (bus, tables) => new AmbientOutbox(bus, options, tables));
}

/** Validates the options that were passed to the function `caller`. */
export function outboxConfig(
  caller: string,
  options: PostgresOutboxOptions,
  create: (bus: Bus, tables: readonly RequiredTable[]) => AmbientOutbox,
): PostgresOutboxConfig {
  for (const name of ['current', 'transaction'] as const) {
    const type = typeof Reflect.get(Object(options) as object, name);
    if (type !== 'function') throw new TrunklineError('MISUSE', `${caller}: ${name} must be a function, got ${type}`);
  }
  checkOptionNames(caller, options, NAMES);
  const tables = [
    new OutboxTable(tableName(options.table ?? OUTBOX_TABLE)),
    new InboxTable(tableName(options.inbox?.table ?? INBOX_TABLE), Infinity),
  ];
  return { definition: definitionOf(tables), attach: (bus: Bus) => create(bus, tables) };
}
