import { type Bus, type EnqueueOptions, GrowingPause, type Queue, type Topic, TrunklineError } from '@trunkline/bus';
import { type Clock, type Logger, silentLogger } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { driverError } from './database-errors.js';
import { HeldChannels } from './held-channels.js';
import { type SendResult, sendRows } from './outbox-send.js';
import { OutboxTable } from './outbox-table.js';
import { type Sql, type Transaction, tableName } from './sql.js';

/** What an outbox is made of. */
export interface OutboxOptions {
  readonly bus: Pick<Bus, 'prepared' | 'health'>;
  /** Transactions of the relay's own. */
  readonly transaction: Transaction;
  /** Default `trunkline_outbox`. */
  readonly table?: string;
  /** How often the table is looked at when nothing waits. Default 200. */
  readonly pollMs?: number;
  /** Messages of one transaction of the relay; their values have at most 16 MiB together. Default 500. */
  readonly batchSize?: number;
  /** Hears of outages and refused messages. Missing: nobody. */
  readonly logger?: Logger;
  /** Missing: Node's. */
  readonly clock?: Clock;
}

/** The longest poll interval while a channel is held. */
const HELD_POLL_MAX_MS = 1_000;

/**
 * Messages that are sent if, and only if, a transaction of yours commits.
 *
 * `publish` writes them into a table; a relay in each process that called `start` sends them, in their order, one process
 * at a time. At least once, with the same id each time: a handler with an inbox, or `idempotent`, handles them once.
 */
export class PostgresOutbox {
  readonly #options: OutboxOptions;
  readonly #table: OutboxTable;
  readonly #batchSize: number;
  readonly #pollMs: number;
  readonly #pause: GrowingPause;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #held: HeldChannels;
  #relaying: Promise<void> | undefined;
  #isClosed = false;
  #databaseError: string | undefined;

  /** Throws `MISUSE` for options that cannot be meant. */
  constructor(options: OutboxOptions) {
    const { table = 'trunkline_outbox', batchSize = 500, pollMs = 200 } = options;
    this.#options = options;
    this.#table = new OutboxTable(tableName(table));
    this.#batchSize = within('batchSize', batchSize, 10_000);
    this.#pollMs = within('pollMs', pollMs, 60_000);
    this.#clock = options.clock ?? nodeClock;
    this.#pause = new GrowingPause(this.#clock);
    this.#logger = options.logger ?? silentLogger;
    this.#held = new HeldChannels(this.#clock, this.#logger);
  }

  /** The table's definition, for a migration. */
  get definition(): string {
    return this.#table.definition;
  }

  /** The error that keeps some or all messages from being sent; undefined when there is none. */
  get trouble(): string | undefined {
    return this.#databaseError ?? this.#held.firstError;
  }

  /** Sends the message once the transaction of `sql` commits. Takes topics and queues, and the options of both. */
  async publish<T, In>(
    sql: Sql,
    contract: Topic<T, In> | Queue<T, In>,
    value: NoInfer<In>,
    options: EnqueueOptions = {},
  ): Promise<void> {
    await this.#table.add(sql, await this.#options.bus.prepared.make(contract, value, options));
  }

  /** Relays from now on, as soon as the bus runs. */
  start(): void {
    if (!this.#isClosed) this.#relaying ??= this.#relay();
  }

  /** Looks at the table now: call it after a commit that somebody waits for. */
  wake(): void {
    this.#pause.wake();
  }

  /** Retries the messages that the engine rejected as too large or invalid. They stay in the table, with the reason. */
  async retryRefused(): Promise<void> {
    await this.#options.transaction((sql) => this.#table.retry(sql));
    this.wake();
  }

  /** Ends after the batch that is on its way; the rest waits for the next process. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.wake();
    await this.#relaying;
  }

  /** Nest calls it when the application has started. */
  onApplicationBootstrap(): void {
    this.start();
  }

  /** Nest calls it when handlers have finished, before the bus closes. */
  async beforeApplicationShutdown(): Promise<void> {
    await this.close();
  }

  async #relay(): Promise<void> {
    const { bus } = this.#options;
    while (!this.#isClosed) {
      try {
        const isMore = bus.health().state === 'running' && (await this.#sendBatch());
        this.#pause.reset();
        this.#databaseError = undefined;
        this.#reportHealth();
        const pollMs = this.#held.names.length === 0 ? this.#pollMs : Math.min(this.#pollMs, HELD_POLL_MAX_MS);
        if (!isMore && !this.#isClosed) await this.#pause.sleep(pollMs);
      } catch (reason) {
        const error = driverError(reason).message;
        if (this.#databaseError === undefined) this.#logger.error('the outbox cannot be sent for now', { error });
        this.#databaseError = error;
        this.#reportHealth();
        if (!this.#isClosed) await this.#pause.pause();
      }
    }
    bus.prepared.stalled.delete(this);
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
      const batch = await this.#table.first(sql, this.#batchSize, this.#held.names);
      const batches = batch.length === 0 ? [] : [batch];
      for (const channel of this.#held.due(batch.length > 0)) {
        const oldest = await this.#table.firstOf(sql, channel);
        if (oldest === undefined) this.#held.release(channel);
        else batches.push([oldest]);
      }
      const startedMs = this.#clock.monotonicMs();
      const results = await Promise.all(batches.map((rows) => sendRows(bus.prepared, rows)));
      await this.#settle(sql, results.flat(), this.#clock.monotonicMs() - startedMs);
      return batches.length > 0;
    });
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
        this.#logger.error('a message of the outbox is refused, and stays there', { channel, error });
        await this.#table.refuse(sql, position, error);
      }
    }
  }
}

function within(name: string, value: number, most: number): number {
  if (Number.isSafeInteger(value) && value >= 1 && value <= most) return value;
  throw new TrunklineError('MISUSE', `PostgresOutbox: ${name} is ${value}; give a whole number from 1 to ${most}`);
}
