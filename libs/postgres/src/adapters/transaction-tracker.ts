import { AsyncLocalStorage } from 'node:async_hooks';
import { waitAtMost } from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';
import type { Sql } from '../sql.js';

/** A send's interceptor may be waiting for a lock or a connection that only the commit frees. */
const WRITES_WAIT_MS = 30_000;

/** One run of a transaction's callback, and the asynchronous work that it starts. */
interface Scope<Tx> {
  readonly tx: Tx;
  readonly sql: Sql;
  /** For a savepoint, the transaction that contains it. */
  readonly parent: Scope<Tx> | undefined;
  /** A transaction is `committing` from the end of its callback until the library reports the result. */
  state: 'open' | 'committing' | 'ended' | 'failed';
  /** Resolves with whether it has committed. */
  readonly outcome: Promise<boolean>;
  /** The writes of its sends that are in flight. */
  readonly writes: Set<Promise<void>>;
}

/** Keeps the callback transactions of one database client in the async context. `Tx` is what a callback receives. */
export class TransactionTracker<Tx> {
  readonly #storage = new AsyncLocalStorage<Scope<Tx>>();
  /** The scope that waits for the caller's write, until that has settled. */
  readonly #hold = new AsyncLocalStorage<{ scope: Scope<Tx> | undefined }>();
  readonly #users = new Set<() => boolean>();

  constructor(
    readonly client: object,
    private readonly sqlOf: (tx: Tx) => Sql,
  ) {}

  /** Tracks new transactions until `isNeeded` returns false. */
  trackWhile(isNeeded: () => boolean): void {
    this.#users.add(isNeeded);
  }

  /** The transaction of the caller, until it has committed or failed. */
  current(): Sql | undefined {
    const scope = this.#scope();
    return scope?.state === 'failed' ? undefined : scope?.sql;
  }

  /** If the caller's transaction is committing or has failed, and so takes no more statements: whether it commits. */
  outcome(): Promise<boolean> | undefined {
    const scope = this.#scope();
    // An interceptor's own send must not wait for a commit that is waiting for the interceptor.
    const holdsCommit =
      scope?.state === 'committing' && scope.writes.size > 0 && this.#hold.getStore()?.scope === scope;
    return scope?.state === 'open' || holdsCommit ? undefined : scope?.outcome;
  }

  /** Delays the commit of the caller's transaction until `write` has settled. */
  holdFor(write: () => Promise<void>): Promise<void> {
    const hold = { scope: this.#scope() };
    const writing = this.#hold.run(hold, write);
    hold.scope?.writes.add(writing);
    return writing.finally(() => {
      hold.scope?.writes.delete(writing);
      hold.scope = undefined;
    });
  }

  #hasUsers(): boolean {
    for (const isNeeded of this.#users) if (!isNeeded()) this.#users.delete(isNeeded);
    return this.#users.size > 0;
  }

  /** Runs `run` in the transaction or savepoint that `begin` opens on `receiver`. */
  async track(
    receiver: unknown,
    run: (tx: Tx) => Promise<unknown>,
    begin: (run: (tx: Tx) => Promise<unknown>) => Promise<unknown>,
  ): Promise<unknown> {
    if (!this.#hasUsers()) return await begin(run);
    const outer = this.#scope();
    const parent = outer?.state === 'open' && outer.tx === receiver ? outer : undefined;
    const { promise: outcome, resolve: settle } = Promise.withResolvers<boolean>();
    let scope: Scope<Tx> | undefined;
    const end = (state: 'ended' | 'failed'): void => {
      if (scope !== undefined) scope.state = state;
      settle(state === 'ended');
    };
    // The state changes before the library commits or rolls back, because a later statement would commit by itself.
    const tracked = async (tx: Tx): Promise<unknown> => {
      // An override has called `super`, which tracks each of its attempts.
      if (this.#scope() !== outer && this.#scope()?.tx === tx) return await run(tx);
      scope = { tx, sql: this.sqlOf(tx), parent, state: 'open', outcome, writes: new Set() };
      try {
        const result = await this.#storage.run(scope, run, tx);
        scope.state = parent === undefined ? 'committing' : 'ended';
        while (scope.writes.size > 0) await finishWrites(scope);
        return result;
      } catch (reason) {
        end('failed');
        // An INSERT that followed the rollback of its savepoint would commit with the outer transaction.
        if (parent !== undefined && scope.writes.size > 0) await finishWrites(scope).catch(() => {});
        throw reason;
      }
    };
    try {
      const result = await begin(tracked);
      end('ended');
      return result;
    } catch (reason) {
      end('failed');
      throw reason;
    }
  }

  #scope(): Scope<Tx> | undefined {
    return deciding(this.#storage.getStore());
  }
}

/** Rejects if a write has aborted the transaction, because PostgreSQL's COMMIT would roll back without an error. */
async function finishWrites({ writes, sql }: Scope<unknown>): Promise<void> {
  const settled = Promise.allSettled(writes);
  if (!(await waitAtMost(nodeClock, WRITES_WAIT_MS, settled))) return writes.clear();
  const failed = (await settled).find((each) => each.status === 'rejected');
  if (failed !== undefined) await sql.query('SELECT 1', []).catch(() => Promise.reject(failed.reason));
}

/** A savepoint's work belongs to the transaction that contains it, once either has ended. */
function deciding<Tx>(scope: Scope<Tx> | undefined): Scope<Tx> | undefined {
  if (scope === undefined || scope.state === 'failed') return scope;
  const outer = deciding(scope.parent);
  const hasOutlived = scope.parent !== undefined && outer?.state !== 'open';
  return scope.state === 'ended' || hasOutlived ? outer : scope;
}
