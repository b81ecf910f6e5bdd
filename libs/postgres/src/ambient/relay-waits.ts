import { TrunklineError } from '@trunkline/bus';
import { type OrderScope, waitAtMost } from '@trunkline/bus/engine';
import { type Clock, ExponentialBackoff, sleep } from '@trunkline/kernel';
import { untraced, withIsolatedContext } from '@trunkline/platform';
import { driverError } from '../database-errors.js';
import type { OutboxCore } from '../outbox-core.js';
import type { CommitWatcher } from './commit-watcher.js';
import type { PendingEntry, PendingRows } from './pending-rows.js';

/**
 * The open transactions may hold all connections of the pool. If a check takes this long, the SQL library decides which
 * transactions are open, and no longer the database. Transactions then also stop waiting for direct sends.
 */
const CHECK_WAIT_MS = 250;

/** It names its rows by their tags, because thousands of waits may share the thousands of rows of one key. */
interface Wait {
  readonly scope: OrderScope;
  /** It does not wait for the rows from this `sequence` on, which were written after its call. */
  readonly endSequence: number;
  /** The shared entry of its contract, as it was at the call. */
  readonly shared: PendingEntry | undefined;
  /** The entry whose rejection fails the wait. */
  readonly job: PendingEntry | undefined;
  /** Whether the database has confirmed that its rows are committed. */
  isChecked: boolean;
  readonly finish: (error?: TrunklineError) => void;
}

interface WaitDependencies {
  readonly clock: Clock;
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
  /** Since when the current check has been waiting for a connection. */
  #connectingSinceMs: number | undefined;
  #isClosed = false;
  #databaseError: string | undefined;

  constructor(private readonly deps: WaitDependencies) {}

  async relayed(scope: OrderScope, timeoutMs: number): Promise<void> {
    const { clock, pending, commits } = this.deps;
    if (!pending.has(scope)) return;
    if (this.#isClosed) throw closed(scope);
    const shared = pending.sharedOf(scope.contract.name);
    const isOpen = (transactionId: number): boolean => commits.isOpen(transactionId);
    const areOpen = shared === undefined && scope.tags.every((tag) => pending.everyTransaction(tag, isOpen));
    await new Promise<void>((resolve, reject) => {
      const finish = (error?: TrunklineError): void => {
        this.#waits.delete(wait);
        for (const timer of timers) timer.cancel();
        if (error === undefined) resolve();
        else reject(error);
      };
      const job = pending.ofJob(scope.jobTag);
      const wait: Wait = { scope, endSequence: pending.nextSequence, shared, job, isChecked: false, finish };
      const timers = [clock.after(timeoutMs, () => finish(this.#timedOut(scope, timeoutMs)))];
      if (areOpen) timers.push(clock.after(CHECK_WAIT_MS, () => wait.isChecked || finish()));
      this.#waits.add(wait);
      this.#backoff.reset();
      if (this.#isChecking) this.#sleeping?.abort();
      else this.#startChecks();
    });
  }

  async waitInTransaction(calls: Promise<unknown>): Promise<void> {
    const { clock } = this.deps;
    for (;;) {
      const nowMs = clock.monotonicMs();
      const remainingMs = (this.#connectingSinceMs ?? nowMs) + CHECK_WAIT_MS - nowMs;
      if (remainingMs <= 0 || (await waitAtMost(clock, remainingMs, calls))) return;
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const { scope, finish } of this.#waits) finish(closed(scope));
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
    this.#connectingSinceMs = undefined;
  }

  /** A row that the query cannot see has been sent or rolled back, or is not committed yet. */
  async #check(waits: readonly Wait[]): Promise<void> {
    const { clock, core, pending } = this.deps;
    const tagged = [...new Set(waits.flatMap(({ scope }) => scope.tags))].flatMap((tag) => pending.withTag(tag));
    const named = waits.flatMap(({ shared, job }) => [shared, job]).filter((entry) => entry !== undefined);
    const entries = [...new Set([...tagged, ...named])];
    this.#connectingSinceMs ??= clock.monotonicMs();
    const { waiting, ...view } = await core.transaction((sql) => {
      this.#connectingSinceMs = undefined;
      return core.table.findWaiting(sql, entries);
    });
    for (const entry of entries) if (!waiting.has(entry)) pending.forgetAbsent(entry, view);
    if (waiting.size > 0) core.wake();
    const firstWaiting = firstSequences(waiting);
    for (const wait of waits) {
      const { scope, endSequence, shared } = wait;
      const isBlocked =
        (shared !== undefined && waiting.has(shared)) ||
        scope.tags.some((tag) => (firstWaiting.get(tag) ?? Infinity) < endSequence);
      wait.isChecked = true;
      if (wait.job !== undefined && view.rejected.has(wait.job.first)) wait.finish(rejected(wait.job, core.table.name));
      else if (!isBlocked) wait.finish();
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

/** By tag, the lowest `sequence` among the entries. */
function firstSequences(entries: Iterable<PendingEntry>): ReadonlyMap<string, number> {
  const first = new Map<string, number>();
  for (const { tags, sequence } of entries)
    for (const tag of tags) first.set(tag, Math.min(sequence, first.get(tag) ?? Infinity));
  return first;
}

function rejected({ name, first }: PendingEntry, table: string): TrunklineError {
  const detail = `the engine rejected this job; the reason is in the column "refused" of ${table}, at position ${first}`;
  return new TrunklineError('ENGINE_REFUSED', `${name}: ${detail}; fix the cause and call retryRefused()`);
}

function closed({ contract }: OrderScope): TrunklineError {
  const detail = 'the bus closed before its outbox had relayed an earlier message with this key or id';
  return new TrunklineError('CLOSED', `${contract.name}: ${detail}; the call had no effect`);
}
