import { TrunklineError } from '@trunkline/bus';
import type { OrderScope } from '@trunkline/bus/engine';
import { type Clock, ExponentialBackoff, sleep } from '@trunkline/kernel';
import { untraced, withIsolatedContext } from '@trunkline/platform';
import { driverError } from '../database-errors.js';
import type { OutboxCore } from '../outbox-core.js';
import type { Transaction } from '../sql.js';
import type { CommitWatcher } from './commit-watcher.js';
import type { PendingEntry, PendingRows } from './pending-rows.js';

/**
 * The open transactions may hold all connections of the pool. If a check takes this long, the SQL library decides which
 * transactions are open, and no longer the database.
 */
const CHECK_WAIT_MS = 250;

interface Wait {
  entries: readonly PendingEntry[];
  /** Whether the database has confirmed that the entries are committed. */
  isChecked: boolean;
  readonly finish: (error?: TrunklineError) => void;
}

interface WaitDependencies {
  readonly clock: Clock;
  readonly transaction: Transaction;
  readonly core: OutboxCore;
  readonly pending: PendingRows;
  readonly commits: CommitWatcher;
}

/** Waits until any process has relayed committed rows. All waits share one query at a time. */
export class RelayWaits {
  readonly #waits = new Set<Wait>();
  readonly #backoff = new ExponentialBackoff({ initialMs: 2, maxMs: 100 });
  /** The checks belong to no caller's transaction or trace. */
  readonly #startChecks = withIsolatedContext<void, void>(() => void untraced(() => this.#runChecks()));
  #sleeping: AbortController | undefined;
  #isChecking = false;
  #isClosed = false;
  #databaseError: string | undefined;

  constructor(private readonly deps: WaitDependencies) {}

  async relayed(scope: OrderScope, timeoutMs: number): Promise<void> {
    const { clock, pending, commits } = this.deps;
    const entries = pending.of(scope);
    if (entries.length === 0) return;
    if (this.#isClosed) throw closed(entries);
    const areOpen = entries.every(({ isShared, transactionId }) => !isShared && commits.isOpen(transactionId));
    await new Promise<void>((resolve, reject) => {
      const finish = (error?: TrunklineError): void => {
        this.#waits.delete(wait);
        for (const timer of timers) timer.cancel();
        if (error === undefined) resolve();
        else reject(error);
      };
      const wait: Wait = { entries, isChecked: false, finish };
      const timers = [clock.after(timeoutMs, () => finish(this.#timedOut(scope, timeoutMs)))];
      if (areOpen) timers.push(clock.after(CHECK_WAIT_MS, () => wait.isChecked || finish()));
      this.#waits.add(wait);
      this.#backoff.reset();
      if (this.#isChecking) this.#sleeping?.abort();
      else this.#startChecks();
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const { entries, finish } of this.#waits) finish(closed(entries));
  }

  async #runChecks(): Promise<void> {
    this.#isChecking = true;
    while (this.#waits.size > 0) {
      try {
        await this.#check([...this.#waits]);
        this.#databaseError = undefined;
      } catch (reason) {
        this.#databaseError = driverError(reason).message;
      }
      this.#sleeping = new AbortController();
      await sleep(this.deps.clock, this.#backoff.next(), this.#sleeping.signal);
    }
    this.#isChecking = false;
  }

  /** A row that the query cannot see has been sent or rolled back, or is not committed yet. */
  async #check(waits: readonly Wait[]): Promise<void> {
    const { core, transaction, pending } = this.deps;
    const entries = [...new Set(waits.flatMap((wait) => wait.entries))];
    const { waiting, snapshot } = await transaction((sql) => core.table.findWaiting(sql, entries));
    for (const entry of entries) if (!waiting.has(entry)) pending.forgetAbsent(entry, snapshot);
    if (waiting.size > 0) core.wake();
    for (const wait of waits) {
      wait.isChecked = true;
      wait.entries = wait.entries.filter((entry) => waiting.has(entry));
      if (wait.entries.length === 0) wait.finish();
    }
  }

  #timedOut({ contract }: OrderScope, timeoutMs: number): TrunklineError {
    const cause = this.#databaseError ?? this.deps.core.lastError;
    return new TrunklineError(
      'ENGINE_UNAVAILABLE',
      `${contract.name}: the outbox has not relayed an earlier message with this key or id within deliveryTimeoutMs ` +
        `(${timeoutMs})${cause === undefined ? '' : `: ${cause}`}; the call had no effect, and a send with ` +
        '{ outbox: false } does not wait',
    );
  }
}

function closed([entry]: readonly PendingEntry[]): TrunklineError {
  const detail = 'the bus closed before its outbox had relayed an earlier message with this key or id';
  return new TrunklineError('CLOSED', `${entry?.name}: ${detail}; the call had no effect`);
}
