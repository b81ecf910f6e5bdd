import type { Bus } from '@trunkline/bus';
import { type AttachedOutbox, type OrderScope, type OutboxTransaction, waitAtMost } from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';
import { isOutage } from '../database-errors.js';
import { PostgresInbox } from '../inbox.js';
import { OutboxCore } from '../outbox-core.js';
import type { Poll } from '../outbox-table.js';
import { outboxOn } from '../outbox.js';
import type { Sql, Transaction } from '../sql.js';
import { CommitWatcher } from './commit-watcher.js';
import { type JoinDependencies, JoinedTransaction } from './joined-transaction.js';
import type { PostgresOutboxOptions } from './options.js';
import { PendingRows } from './pending-rows.js';
import { RelayWaits } from './relay-waits.js';
import {
  type RequiredTable,
  checkIsTransaction,
  checkIsolation,
  checkResultTypes,
  checkTables,
  misuse,
} from './start-check.js';

/** How long the last poll may delay the application's shutdown hooks. */
const LAST_POLL_MS = 1_000;

/** The outbox of a bus with the `outbox` option. It uses real time also with a test bus, as the database does. */
export class AmbientOutbox implements AttachedOutbox {
  readonly provided: readonly object[];
  readonly #deps: JoinDependencies;
  readonly #waits: RelayWaits;
  readonly #inbox: PostgresInbox;
  #started: Promise<void> | undefined;
  #lastPoll: Promise<unknown> | undefined;
  #isConnected = false;

  constructor(
    bus: Bus,
    private readonly options: PostgresOutboxOptions,
    private readonly tables: readonly RequiredTable[],
  ) {
    const shared = { transaction: this.#transaction, logger: bus.logger, clock: nodeClock };
    const outboxOptions = { ...options, ...shared, bus };
    const core = new OutboxCore(outboxOptions, {
      pinsSchema: true,
      canSend: () => this.#isConnected,
      onPoll: (poll) => this.#onPoll(poll),
    });
    const isInTransaction = (): boolean => this.#current() !== undefined;
    const commits = new CommitWatcher({ ...shared, pollMs: core.pollMs, isInTransaction, wake: () => core.wake() });
    this.#deps = { core, commits, isInTransaction, pending: new PendingRows() };
    this.#waits = new RelayWaits({ ...shared, ...this.#deps });
    this.#inbox = new PostgresInbox({ ...options.inbox, ...shared });
    this.provided = [outboxOn(core, outboxOptions), this.#inbox];
  }

  start(): Promise<void> {
    this.#started ??= this.#check().then(() => this.#deps.core.start());
    return this.#started;
  }

  connected(): Promise<void> {
    this.#isConnected = true;
    this.#deps.core.wake();
    return this.start();
  }

  current(): OutboxTransaction | undefined {
    const sql = this.#current();
    return sql && new JoinedTransaction(this.#deps, sql);
  }

  hasPending(scope: OrderScope): boolean {
    return this.#deps.pending.has(scope);
  }

  relayed(scope: OrderScope, timeoutMs: number): Promise<void> {
    return this.#waits.relayed(scope, timeoutMs);
  }

  supersede({ jobTag }: OrderScope): void {
    this.#deps.pending.supersede(jobTag);
  }

  waitInTransaction(calls: Promise<unknown>): Promise<void> {
    return this.#waits.waitInTransaction(calls);
  }

  async stopPolling(): Promise<void> {
    const { core, commits } = this.#deps;
    core.stopPolling();
    if (commits.isWatching) core.wake();
    this.#lastPoll ??= waitAtMost(nodeClock, LAST_POLL_MS, core.idle());
    await this.#lastPoll;
  }

  idle(): Promise<void> {
    return this.#deps.core.idle();
  }

  close(): void {
    this.#deps.commits.close();
    this.#waits.close();
    this.#deps.core.abort();
    void this.#inbox.close();
  }

  #current(): Sql | undefined {
    const sql = this.options.current() || undefined;
    if (sql === undefined || typeof sql.query === 'function') return sql;
    throw misuse('current() must return undefined, or an object with query(text, parameters)');
  }

  readonly #transaction: Transaction = (run) =>
    this.options.transaction(async () => {
      const sql = this.#current();
      if (sql !== undefined) return await run(sql);
      throw misuse('current() returned undefined inside transaction(run); use the same library for both');
    });

  async #check(): Promise<void> {
    try {
      const outside = this.#current();
      if (outside !== undefined) await checkIsTransaction(outside);
      await this.#transaction(async (sql) => {
        await checkIsolation(sql);
        await checkResultTypes(sql);
        await checkIsTransaction(sql);
        await checkTables(sql, this.tables);
        await this.#deps.core.table.location?.find(sql);
      });
    } catch (reason) {
      // The relay reports an outage in the log and in health, and outlasts it.
      if (!isOutage(reason)) throw reason;
    }
  }

  #onPoll(poll: Poll): void {
    const { oldest, isLocked, snapshot } = poll;
    const { core, pending, commits } = this.#deps;
    pending.forgetBefore(oldest ?? Infinity, poll);
    if (oldest === undefined) commits.forgetEnded(snapshot);
    // On a combined engine, the rows may be those of the other relay.
    else if (isLocked && commits.forgetEnded(snapshot)) core.wake();
  }
}
