import { TrunklineError } from '@trunkline/bus';
import type { BuildMessage, OrderScope, OutboxMessage, OutboxTransaction } from '@trunkline/bus/engine';
import { driverError } from '../database-errors.js';
import type { OutboxCore } from '../outbox-core.js';
import type { WrittenRow } from '../outbox-table.js';
import type { Sql } from '../sql.js';
import type { CommitWatcher } from './commit-watcher.js';
import type { PendingRows } from './pending-rows.js';

export interface JoinDependencies {
  readonly core: OutboxCore;
  readonly pending: PendingRows;
  readonly commits: CommitWatcher;
  readonly isInTransaction: () => boolean;
}

/** Writes sends to one open transaction of the application. */
export class JoinedTransaction implements OutboxTransaction {
  constructor(
    private readonly deps: JoinDependencies,
    private readonly sql: Sql,
  ) {}

  /**
   * A send that is not awaited may be built after its transaction or savepoint has ended. So its first statement is issued
   * during the call: the insert if the message is ready, and otherwise a placeholder. Later statements depend on that row.
   */
  async write(scope: OrderScope, build: BuildMessage): Promise<void> {
    const { sql } = this;
    const { core } = this.deps;
    const { contract } = scope;
    let first: Promise<WrittenRow> | undefined;
    let hasPlaceholder = false;
    const store = async (message: OutboxMessage): Promise<void> => {
      const row = core.rowFor(contract, message);
      if (first === undefined) return void (await (first = this.#track(scope, core.table.addTracked(sql, row))));
      const earlier = await first;
      const isFilling = hasPlaceholder;
      hasPlaceholder = false;
      if (isFilling) await this.#written(scope, core.table.fill(sql, earlier, row));
      else await this.#track(scope, core.table.addTracked(sql, row, earlier));
    };
    const building = build(store);
    if (first !== undefined) return void (await building);
    hasPlaceholder = true;
    first = this.#track(scope, core.table.addPlaceholder(sql, contract.name));
    const [built, placeholder] = await Promise.allSettled([building, first]);
    // If this fails and the transaction commits, a relay reports the placeholder and removes it.
    if (hasPlaceholder && placeholder.status === 'fulfilled')
      await core.table.remove(sql, [String(placeholder.value.position)]).catch(() => {});
    if (built.status === 'rejected') throw built.reason;
    if (placeholder.status === 'rejected') throw placeholder.reason;
  }

  async hasWritten(scope: OrderScope): Promise<boolean> {
    const entries = this.deps.pending.of(scope).filter(({ isShared }) => !isShared);
    if (entries.length === 0) return false;
    const { waiting, transactionId } = await this.deps.core.table.findWaiting(this.sql, entries);
    return [...waiting].some((entry) => entry.transactionId === transactionId);
  }

  async #track(scope: OrderScope, writing: Promise<WrittenRow | undefined>): Promise<WrittenRow> {
    const row = await this.#written(scope, writing);
    this.deps.pending.add(scope, row);
    this.deps.commits.watch(row.transactionId);
    return row;
  }

  /** Other errors of the SQL library stay as they are, because applications retry transactions by their codes. */
  async #written({ contract }: OrderScope, writing: Promise<WrittenRow | undefined>): Promise<WrittenRow> {
    let cause: Error | undefined;
    try {
      const row = await writing;
      if (row !== undefined) return row;
    } catch (reason) {
      if (this.deps.isInTransaction()) throw reason;
      cause = driverError(reason);
    }
    const detail = 'the transaction or savepoint ended before the message was stored, so it will not be sent';
    throw new TrunklineError('MISUSE', `${contract.name}: ${detail}; await the send`, cause && { cause });
  }
}
