import {
  type Bus,
  type EnqueueOptions,
  type Queue,
  type Topic,
  type TrackedEnqueueOptions,
  type TrackedQueue,
  TrunklineError,
} from '@trunkline/bus';
import { HEADER } from '@trunkline/bus/engine';
import { type Clock, type Logger, fromUtf8, silentLogger } from '@trunkline/kernel';
import { VirtualClock, nodeClock } from '@trunkline/platform';
import { OutboxRelay, type RelayDependencies } from './outbox-relay.js';
import { OutboxServers } from './outbox-servers.js';
import { OutboxTable } from './outbox-table.js';
import { type Sql, type Transaction, tableName } from './sql.js';

/** Options for a {@link PostgresOutbox}. */
export interface OutboxOptions {
  readonly bus: Pick<Bus, 'prepared' | 'health'>;
  /** Runs the relay's own transactions. */
  readonly transaction: Transaction;
  /** Default: `trunkline_outbox`. */
  readonly table?: string;
  /** How often the relay polls an empty table. Default: 200. */
  readonly pollMs?: number;
  /** The most messages that the relay sends in one transaction. A batch also ends at 16 MiB of values. Default: 500. */
  readonly batchSize?: number;
  /** Receives outages and rejected messages. Default: no logging. */
  readonly logger?: Logger;
  /** Default: the system clock. */
  readonly clock?: Clock;
}

/** The options of a tracked job that an outbox can carry. */
export interface OutboxJobOptions extends TrackedEnqueueOptions {
  /** A row may be sent twice, so it cannot replace or follow a job. Default: `skip`. */
  readonly ifExists?: 'skip';
}

/** It is also `void`, so a function that is declared to return `Promise<void>` can return the result of `publish`. */
export type OutboxJob = { readonly id: string } & void;

/**
 * A transactional outbox: a message is sent if and only if your transaction commits.
 *
 * `publish` writes the message to a table. Each process that called `start` runs a relay, and one relay at a time sends
 * the rows in order. Delivery is at least once, and a resent message keeps its id, so an inbox or `idempotent`
 * deduplicates it.
 *
 * @example
 * await dataSource.transaction(async (sql) => {
 *    await sql.save(order);
 *    await outbox.publish(sql, OrderPlaced, order);
 * });
 */
export class PostgresOutbox {
  readonly #options: OutboxOptions;
  readonly #table: OutboxTable;
  readonly #servers: OutboxServers;
  /** One for each server, so that an outage of one does not delay the rows of the other. */
  #relays: readonly OutboxRelay[] | undefined;
  readonly #dependencies: RelayDependencies;

  /** @throws {TrunklineError} `MISUSE` for an invalid option. */
  constructor(options: OutboxOptions) {
    const { table = 'trunkline_outbox', batchSize = 500, pollMs = 200 } = options;
    this.#options = options;
    this.#table = new OutboxTable(tableName(table));
    this.#servers = new OutboxServers(options.bus, table);
    this.#dependencies = {
      bus: options.bus,
      transaction: options.transaction,
      table: this.#table,
      servers: this.#servers,
      batchSize: checkInteger('batchSize', batchSize, 10_000),
      pollMs: checkInteger('pollMs', pollMs, 60_000),
      clock: options.clock ?? nodeClock,
      logger: options.logger ?? silentLogger,
    };
  }

  /** The `CREATE TABLE` statement to run in a migration. */
  get definition(): string {
    return this.#table.definition;
  }

  /** The error that keeps some or all messages from being sent; undefined when there is none. */
  get lastError(): string | undefined {
    return this.#relays?.find(({ lastError }) => lastError !== undefined)?.lastError;
  }

  /** @deprecated Use `lastError`. */
  get trouble(): string | undefined {
    return this.lastError;
  }

  /**
   * Sends the message once the transaction of `sql` commits. Accepts topics and queues, with the options of either. For a
   * tracked queue it resolves with the job's id, which `bus.job` finds once the row has been relayed.
   *
   * @throws {TrunklineError} `MESSAGE_TOO_LARGE` for a payload over 256 MiB.
   */
  publish<T, In>(
    sql: Sql,
    contract: TrackedQueue<T, In, unknown, never>,
    value: NoInfer<In>,
    options?: OutboxJobOptions,
  ): Promise<OutboxJob>;
  publish<T, In>(
    sql: Sql,
    contract: Topic<T, In> | Queue<T, In>,
    value: NoInfer<In>,
    options?: EnqueueOptions,
  ): Promise<void>;
  async publish(
    sql: Sql,
    contract: Topic<unknown> | Queue<unknown>,
    value: unknown,
    options: EnqueueOptions = {},
  ): Promise<{ readonly id: string } | void> {
    const { prepared } = this.#options.bus;
    // The time of a test bus passes without the database's.
    const delayMs = prepared.clock instanceof VirtualClock ? undefined : options.delayMs;
    const created = await prepared.create(contract, value, options);
    const copy = prepared.payloadCopies.of(created);
    const server = this.#servers.labelOf(contract.kind === 'topic' ? 'topics' : 'rest');
    if (!('tracked' in contract)) return await this.#table.add(sql, created, { copy, delayMs, server });
    const { message } = created;
    const id = message.headers.get(HEADER.jobId) ?? message.headers.get(HEADER.ceId)!;
    const headers = new Map(message.headers).set(HEADER.jobId, id);
    await this.#table.add(sql, { ...created, message: { ...message, headers } }, { copy, delayMs, server });
    return { id: fromUtf8(id) };
  }

  /** Starts the relay. It sends as soon as the bus is running. */
  start(): void {
    this.#relays ??= (this.#servers.roles ?? [undefined]).map((role) => new OutboxRelay(this.#dependencies, role));
  }

  /** Polls the table immediately. Call it after a commit to avoid waiting for `pollMs`. */
  wake(): void {
    for (const relay of this.#relays ?? []) relay.wake();
  }

  /** Retries the messages that the engine rejected as too large or invalid. They stay in the table, with the reason. */
  async retryRefused(): Promise<void> {
    await this.#options.transaction((sql) => this.#table.clearRejected(sql));
    this.wake();
  }

  /** Stops the relay after the batch in flight. The remaining rows are left to the next relay. */
  async close(): Promise<void> {
    this.#relays ??= []; // A later `start` does nothing.
    await Promise.all(this.#relays.map((relay) => relay.close()));
  }

  /** Nest calls it on start-up if the outbox is a provider. */
  onApplicationBootstrap(): void {
    this.start();
  }

  /** Nest calls it after the handlers have finished and before the bus closes. */
  async beforeApplicationShutdown(): Promise<void> {
    await this.close();
  }
}

function checkInteger(name: string, value: number, max: number): number {
  if (Number.isSafeInteger(value) && value >= 1 && value <= max) return value;
  throw new TrunklineError('MISUSE', `PostgresOutbox: ${name} must be an integer from 1 to ${max}, got ${value}`);
}
