import { type Message, Reject, RetryLater, TrunklineError } from '@trunkline/bus';
import { type Clock, type Logger, silentLogger } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { driverError, isOutage, sqlState } from './database-errors.js';
import { InboxCleanup } from './inbox-cleanup.js';
import { InboxTable } from './inbox-table.js';
import { SWALLOWED_ERROR_ADVICE, type Sql, type Transaction, tableName } from './sql.js';

/** What an inbox is made of. */
export interface InboxOptions<S extends Sql> {
  readonly transaction: Transaction<S>;
  /** Default `trunkline_inbox`. */
  readonly table?: string;
  /** How long a handled message is remembered: longer than it may come again. Default 7 days. */
  readonly keepMs?: number;
  /** Receives database outages and cleanup problems. Default: silent. */
  readonly logger?: Logger;
  /** Missing: Node's. */
  readonly clock?: Clock;
}

const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 30_000;
const IN_FAILED_TRANSACTION = '25P02';
/** SQLSTATEs that concern one call, not the database: invalid data (22), a conflict (40), an oversized value (54). */
const STATES_OF_CALL = /^(22|40|54)/;

/** Makes the effects of a handler once, by the transaction that has them: a message that comes again has none. */
export class PostgresInbox<S extends Sql = Sql> {
  readonly #transaction: Transaction<S>;
  readonly #table: InboxTable;
  readonly #cleanup: InboxCleanup;
  readonly #logger: Logger;

  /** Throws `MISUSE` for options that cannot be meant. */
  constructor(options: InboxOptions<S>) {
    const { table = 'trunkline_inbox', keepMs = 604_800_000 } = options;
    if (!(Number.isSafeInteger(keepMs) && keepMs >= 1)) {
      throw new TrunklineError('MISUSE', `PostgresInbox: keepMs is ${keepMs}; give a whole number of milliseconds`);
    }
    const { transaction, clock = nodeClock, logger = silentLogger } = options;
    this.#transaction = transaction;
    this.#table = new InboxTable(tableName(table), keepMs);
    this.#cleanup = new InboxCleanup({ transaction, table, keepMs, clock, logger });
    this.#logger = logger;
  }

  /** The table's definition, for a migration. */
  get definition(): string {
    return this.#table.definition;
  }

  /**
   * Runs `run` in a transaction unless `handler` has handled the message before. Resolves with whether it ran. When it
   * rejects nothing of it is kept, and the message may be handled again. Two handlers of one topic need two names.
   *
   * @throws {RetryLater} if the database is unavailable or the inbox table is not usable, so the message loses no attempt.
   * @throws {TrunklineError} `HANDLER_FAILED` if `run` resolved although its transaction had been aborted or rolled back.
   */
  async once(handler: string, message: Message, run: (sql: S) => Promise<void>): Promise<boolean> {
    let isClaimed = false;
    let handlerFailure: { readonly reason: unknown; readonly isOutage: boolean } | undefined;
    let isCommittable = false;
    try {
      await this.#transaction(async (sql) => {
        isClaimed = await this.#table.claim(sql, handler, message);
        if (!isClaimed) return;
        try {
          await run(sql);
        } catch (reason) {
          handlerFailure = { reason, isOutage: await isCausedByOutage(sql, reason) };
          throw reason;
        }
        isCommittable = await this.#isCommittable(sql, handler, message);
        if (!isCommittable) throw rolledBack(handler);
      });
    } catch (reason) {
      // Some libraries replace the handler's error with that of a failed ROLLBACK.
      const cause = handlerFailure === undefined ? reason : handlerFailure.reason;
      const isEnvironment = handlerFailure?.isOutage ?? (isClaimed ? isOutage(reason) : isInboxUnusable(reason));
      throw isEnvironment ? this.#retryLater(handler, message, cause) : cause;
    }
    // Knex resolves, without waiting for the callback, when the handler calls `trx.rollback()`.
    if (isClaimed && !isCommittable) throw rolledBack(handler);
    this.#cleanup.startIfDue();
    return isClaimed;
  }

  /**
   * The same in a transaction of yours: whether the message is new to `handler`, which it no longer is once that commits. Waits
   * for another transaction that has the message right now.
   */
  async claim(sql: Sql, handler: string, message: Message): Promise<boolean> {
    const isNew = await this.#table.claim(sql, handler, message);
    this.#cleanup.startIfDue();
    return isNew;
  }

  /** Stops the background cleanup after its current batch. Call it before closing the database pool. */
  close(): Promise<void> {
    return this.#cleanup.close();
  }

  /** Nest calls it on shutdown if the inbox is a provider. */
  beforeApplicationShutdown(): Promise<void> {
    return this.close();
  }

  /** PostgreSQL responds to the COMMIT of an aborted transaction with ROLLBACK, and SQL libraries take that for success. */
  async #isCommittable(sql: Sql, handler: string, message: Message): Promise<boolean> {
    try {
      return await this.#table.has(sql, handler, message);
    } catch (reason) {
      if (sqlState(reason) === IN_FAILED_TRANSACTION) return false;
      throw reason;
    }
  }

  #retryLater(handler: string, { attempt }: Message, cause: unknown): RetryLater {
    const error = driverError(cause).message;
    this.#logger.error('the inbox is unavailable; the message will be retried', { handler, error });
    const delayMs = Math.min(RETRY_MAX_MS, RETRY_FIRST_MS * 2 ** (attempt || 1));
    return new RetryLater(delayMs, `inbox ${this.#table.name} is unavailable: ${error}`, { cause });
  }
}

function rolledBack(handler: string): TrunklineError {
  const detail = `handler "${handler}" resolved, but its transaction was rolled back: ${SWALLOWED_ERROR_ADVICE}`;
  return new TrunklineError('HANDLER_FAILED', detail);
}

/** Before the handler runs, nearly every failure is the environment's: a connection, a permission, a missing table. */
function isInboxUnusable(reason: unknown): boolean {
  return !(reason instanceof TrunklineError) && !STATES_OF_CALL.test(sqlState(reason) ?? '');
}

/** A handler's socket error may come from any service, so the transaction's own connection is tested. */
async function isCausedByOutage(sql: Sql, reason: unknown): Promise<boolean> {
  if (reason instanceof Reject || reason instanceof RetryLater) return false;
  if (sqlState(reason) !== undefined) return isOutage(reason);
  try {
    await sql.query('SELECT 1', []);
    return false;
  } catch (probeError) {
    return isOutage(probeError);
  }
}
