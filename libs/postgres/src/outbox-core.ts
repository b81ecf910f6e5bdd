import { type Bus, TrunklineError } from '@trunkline/bus';
import type { OutboxMessage } from '@trunkline/bus/engine';
import { type Clock, type Logger, silentLogger, shownNumber } from '@trunkline/kernel';
import { VirtualClock, nodeClock } from '@trunkline/platform';
import { checkCopy } from './outbox-headers.js';
import { OutboxRelay, type RelayDependencies } from './outbox-relay.js';
import type { NewRow } from './outbox-row.js';
import { OutboxServers } from './outbox-servers.js';
import { OutboxTable } from './outbox-table.js';
import { RelayTransactions } from './relay-transactions.js';
import { type Transaction, tableName } from './sql.js';
import { TableLocation } from './table-location.js';

export const OUTBOX_TABLE = 'trunkline_outbox';

/** Options for a {@link PostgresOutbox}. */
export interface OutboxOptions {
  /** The bus that sends the messages. */
  readonly bus: Bus;
  /** Runs the relay's own transactions. */
  readonly transaction: Transaction;
  /** The table's name, optionally with a schema. Default: `trunkline_outbox`. */
  readonly table?: string;
  /** How often the relay polls an empty table. Default: 200. */
  readonly pollMs?: number;
  /** The most messages that the relay sends in one transaction. A batch also ends at 4 MiB of values. Default: 500. */
  readonly batchSize?: number;
  /** Receives outages and rejected messages. Default: no logging. */
  readonly logger?: Logger;
  /** The source of time. Default: the system clock. */
  readonly clock?: Clock;
}

/** What the `outbox` option adds. */
interface CoreExtensions extends Pick<RelayDependencies, 'canSend' | 'onPoll'> {
  /** Whether sends go to the table that the relay reads, whatever their `search_path` is. */
  readonly pinsSchema?: boolean;
}

/** The table and the relays of an outbox, which `PostgresOutbox` and the `outbox` option share. */
export class OutboxCore {
  readonly table: OutboxTable;
  readonly pollMs: number;
  /** Runs the outbox's own transactions. */
  readonly transaction: Transaction;
  readonly #deps: RelayDependencies;
  /** One for each server, so that an outage of one does not delay the rows of the other. */
  #relays: readonly OutboxRelay[] | undefined;

  constructor(options: OutboxOptions, { pinsSchema = false, ...hooks }: CoreExtensions = {}) {
    const { table = OUTBOX_TABLE, batchSize = 500, pollMs = 200 } = options;
    const logger = options.logger ?? silentLogger;
    const transactions = new RelayTransactions(options.transaction, logger);
    const name = tableName(table);
    const location = pinsSchema && !name.includes('.') ? new TableLocation(name, transactions.run) : undefined;
    this.table = new OutboxTable(name, location);
    this.transaction = transactions.run;
    this.pollMs = pollMs;
    this.#deps = {
      ...hooks,
      bus: options.bus,
      transactions,
      table: this.table,
      servers: new OutboxServers(options.bus, table),
      batchSize: checkInteger('batchSize', batchSize, 10_000),
      pollMs: checkInteger('pollMs', pollMs, 60_000),
      clock: options.clock ?? nodeClock,
      logger,
    };
  }

  get lastError(): string | undefined {
    return this.#relays?.find(({ lastError }) => lastError !== undefined)?.lastError;
  }

  /** Throws `MESSAGE_TOO_LARGE` if a row cannot hold the message. */
  rowFor({ kind }: { readonly kind: 'topic' | 'queue' }, built: OutboxMessage): NewRow {
    const { bus, servers } = this.#deps;
    checkCopy(built.message.channel, built.copy);
    // The time of a test bus passes without the database's.
    const delayMs = bus.prepared.clock instanceof VirtualClock ? undefined : built.delayMs;
    return { ...built, delayMs, server: servers.rowLabel(kind === 'topic' ? 'topics' : 'rest') };
  }

  start(): void {
    if (this.#relays !== undefined) return;
    const [role, otherRole] = this.#deps.servers.roles ?? [];
    const other = otherRole && new OutboxRelay(this.#deps, otherRole);
    const first = new OutboxRelay(this.#deps, role, other);
    this.#relays = other === undefined ? [first] : [first, other];
  }

  wake(): void {
    for (const relay of this.#relays ?? []) relay.wake();
  }

  /** From now on, only `wake` causes a poll. */
  stopPolling(): void {
    for (const relay of this.#relays ?? []) relay.stopPolling();
  }

  async idle(): Promise<void> {
    for (const relay of this.#relays ?? []) await relay.idle();
  }

  abort(): void {
    this.#relays ??= [];
    for (const relay of this.#relays) relay.abort();
  }

  async close(): Promise<void> {
    this.#relays ??= []; // A later `start` does nothing.
    await Promise.all(this.#relays.map((relay) => relay.close()));
  }
}

function checkInteger(name: string, value: number, max: number): number {
  if (Number.isSafeInteger(value) && value >= 1 && value <= max) return value;
  throw new TrunklineError(
    'MISUSE',
    `PostgresOutbox: ${name} must be an integer from 1 to ${max}, got ${shownNumber(value)}`,
  );
}
