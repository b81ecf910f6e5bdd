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
import { type Clock, ExponentialBackoff, type Logger, fromUtf8, silentLogger, sleep } from '@trunkline/kernel';
import { VirtualClock, nodeClock } from '@trunkline/platform';
import { DatabaseClock } from './database-clock.js';
import { driverError } from './database-errors.js';
import { HeldChannels } from './held-channels.js';
import { type SendResult, sendRows } from './outbox-send.js';
import { type OutboxRow, OutboxTable } from './outbox-table.js';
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

/** The longest poll interval while a channel is held. */
const HELD_POLL_MAX_MS = 1_000;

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
  readonly #batchSize: number;
  readonly #pollMs: number;
  readonly #backoff = new ExponentialBackoff({ initialMs: 20, maxMs: 1_000 });
  readonly #clock: Clock;
  readonly #databaseClock = new DatabaseClock();
  readonly #logger: Logger;
  readonly #held: HeldChannels;
  #relaying: Promise<void> | undefined;
  #sleeping: AbortController | undefined;
  #isClosed = false;
  #databaseError: string | undefined;

  /** @throws {TrunklineError} `MISUSE` for an invalid option. */
  constructor(options: OutboxOptions) {
    const { table = 'trunkline_outbox', batchSize = 500, pollMs = 200 } = options;
    this.#options = options;
    this.#table = new OutboxTable(tableName(table));
    this.#batchSize = checkInteger('batchSize', batchSize, 10_000);
    this.#pollMs = checkInteger('pollMs', pollMs, 60_000);
    this.#clock = options.clock ?? nodeClock;
    this.#logger = options.logger ?? silentLogger;
    this.#held = new HeldChannels(this.#clock, this.#logger);
  }

  /** The `CREATE TABLE` statement to run in a migration. */
  get definition(): string {
    return this.#table.definition;
  }

  /** The error that keeps some or all messages from being sent; undefined when there is none. */
  get lastError(): string | undefined {
    return this.#databaseError ?? this.#held.firstError;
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
    if (!('tracked' in contract)) return await this.#table.add(sql, created, copy, delayMs);
    const { message } = created;
    const id = message.headers.get(HEADER.jobId) ?? message.headers.get(HEADER.ceId)!;
    const headers = new Map(message.headers).set(HEADER.jobId, id);
    await this.#table.add(sql, { ...created, message: { ...message, headers } }, copy, delayMs);
    return { id: fromUtf8(id) };
  }

  /** Starts the relay. It sends as soon as the bus is running. */
  start(): void {
    if (!this.#isClosed) this.#relaying ??= this.#relay();
  }

  /** Polls the table immediately. Call it after a commit to avoid waiting for `pollMs`. */
  wake(): void {
    this.#sleeping?.abort();
  }

  /** Retries the messages that the engine rejected as too large or invalid. They stay in the table, with the reason. */
  async retryRefused(): Promise<void> {
    await this.#options.transaction((sql) => this.#table.clearRejected(sql));
    this.wake();
  }

  /** Stops the relay after the batch in flight. The remaining rows are left to the next relay. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.wake();
    await this.#relaying;
  }

  /** Nest calls it on start-up if the outbox is a provider. */
  onApplicationBootstrap(): void {
    this.start();
  }

  /** Nest calls it after the handlers have finished and before the bus closes. */
  async beforeApplicationShutdown(): Promise<void> {
    await this.close();
  }

  async #relay(): Promise<void> {
    const { bus } = this.#options;
    const describeUnsent = (): Promise<string | undefined> => this.#describeUnsent();
    bus.prepared.relays.add(describeUnsent);
    while (!this.#isClosed) {
      try {
        const hasMore = bus.health().state === 'running' && (await this.#sendBatch());
        this.#backoff.reset();
        this.#databaseError = undefined;
        this.#reportHealth();
        const pollMs = this.#held.names.length === 0 ? this.#pollMs : Math.min(this.#pollMs, HELD_POLL_MAX_MS);
        if (!hasMore && !this.#isClosed) await this.#sleep(pollMs);
      } catch (reason) {
        const error = driverError(reason).message;
        if (this.#databaseError === undefined)
          this.#logger.error('the outbox cannot use its table; retrying', { error });
        this.#databaseError = error;
        this.#reportHealth();
        if (!this.#isClosed) await this.#sleep(this.#backoff.next());
      }
    }
    bus.prepared.relays.delete(describeUnsent);
    bus.prepared.stalled.delete(this);
  }

  /** Also wakes the relay if there are committed rows, because the caller is waiting for them. */
  async #describeUnsent(): Promise<string | undefined> {
    const outbox = `outbox ${this.#table.name}`;
    try {
      const [oldest] = await this.#options.transaction((sql) => this.#table.oldest(sql, 1, []));
      if (oldest === undefined) return undefined;
      this.wake();
      const cause = this.lastError === undefined ? '' : ` (${this.lastError})`;
      return `${outbox}: a message for ${oldest.message.channel} has not been relayed${cause}`;
    } catch (reason) {
      return `${outbox} cannot be read: ${driverError(reason).message}`;
    }
  }

  /** Waits `delayMs`, or until `wake` is called. */
  #sleep(delayMs: number): Promise<void> {
    this.#sleeping = new AbortController();
    return sleep(this.#clock, delayMs, this.#sleeping.signal);
  }

  #reportHealth(): void {
    const { stalled } = this.#options.bus.prepared;
    const outbox = `outbox ${this.#table.name}`;
    const { names, firstError } = this.#held;
    if (this.#databaseError !== undefined) stalled.set(this, `${outbox} cannot be relayed: ${this.#databaseError}`);
    else if (firstError !== undefined) stalled.set(this, `${outbox} cannot send to ${names.join(', ')}: ${firstError}`);
    else stalled.delete(this);
  }

  /** Sends the next batch, and the oldest row of each held channel that is due. Resolves with whether there may be more. */
  #sendBatch(): Promise<boolean> {
    const { bus, transaction } = this.#options;
    return transaction(async (sql) => {
      if (!(await this.#table.lock(sql))) return false;
      const batch = await this.#table.oldest(sql, this.#batchSize, this.#held.names);
      const batches = batch.length === 0 ? [] : [await this.#inLocalTime(sql, batch)];
      for (const channel of this.#held.due(batch.length > 0)) {
        const oldest = await this.#table.oldestOf(sql, channel);
        if (oldest === undefined) this.#held.release(channel);
        else batches.push(await this.#inLocalTime(sql, [oldest]));
      }
      const startedMs = this.#clock.monotonicMs();
      const results = await Promise.all(
        batches.map((rows) => sendRows(bus.prepared, rows, (row) => this.#table.updateHeaders(sql, row))),
      );
      await this.#settle(sql, results.flat(), this.#clock.monotonicMs() - startedMs);
      return batches.length > 0;
    });
  }

  /** Converts the end of each delay to the clock of the relay's bus, which a job store converts to its own. */
  async #inLocalTime(sql: Sql, rows: readonly OutboxRow[]): Promise<readonly OutboxRow[]> {
    if (!rows.some((row) => row.isDatabaseTime)) return rows;
    const toLocal = await this.#databaseClock.toLocal(sql, this.#options.bus.prepared.clock);
    return rows.map((row) =>
      row.isDatabaseTime && row.dueAtMs !== undefined
        ? { ...row, dueAtMs: toLocal(row.dueAtMs), isLocalTime: true }
        : row,
    );
  }

  async #settle(sql: Sql, results: readonly SendResult[], tookMs: number): Promise<void> {
    for (const { channel, heldBy } of results) {
      if (heldBy === undefined) this.#held.release(channel);
      else this.#held.hold(channel, heldBy.message, tookMs);
    }
    await this.#table.remove(
      sql,
      results.flatMap(({ sent }) => sent),
    );
    for (const { channel, rejected } of results) {
      for (const [position, { message: error }] of rejected) {
        this.#logger.error(
          'the engine rejected an outbox message; it stays in the table until retryRefused() is called',
          { channel, error },
        );
        await this.#table.markRejected(sql, position, error);
      }
    }
  }
}

function checkInteger(name: string, value: number, max: number): number {
  if (Number.isSafeInteger(value) && value >= 1 && value <= max) return value;
  throw new TrunklineError('MISUSE', `PostgresOutbox: ${name} must be an integer from 1 to ${max}, got ${value}`);
}
