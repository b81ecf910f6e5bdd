import { AsyncLocalStorage } from 'node:async_hooks';
import type { Sql } from '../sql.js';

type Method = (this: unknown, ...args: unknown[]) => Promise<unknown>;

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
}

/** Keeps the callback transactions of one database client in the async context. `Tx` is what a callback receives. */
export class TransactionTracker<Tx> {
  readonly #storage = new AsyncLocalStorage<Scope<Tx>>();
  readonly #users = new Set<() => boolean>();

  constructor(private readonly sqlOf: (tx: Tx) => Sql) {}

  /** Tracks new transactions until `isNeeded` returns false. Without a user, the wrapped methods pass their calls through. */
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
    return scope?.state === 'open' ? undefined : scope?.outcome;
  }

  /** Replaces `owner[name]`, a method that runs its function argument in a transaction or savepoint. */
  wrap(owner: object, name: string): void {
    const begin = Reflect.get(owner, name) as Method;
    const call = (receiver: unknown, args: unknown[]): Promise<unknown> => {
      // Prisma also takes an array of queries, which runs no code that could send.
      const index = args.findIndex((each) => typeof each === 'function');
      if (index < 0 || !this.#hasUsers()) return begin.apply(receiver, args);
      const run = args[index] as (tx: Tx) => unknown;
      return this.#track(receiver, run, (tracked) => begin.apply(receiver, args.with(index, tracked)));
    };
    Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
      return call(this, args);
    });
  }

  #hasUsers(): boolean {
    for (const isNeeded of this.#users) if (!isNeeded()) this.#users.delete(isNeeded);
    return this.#users.size > 0;
  }

  async #track(
    receiver: unknown,
    run: (tx: Tx) => unknown,
    begin: (run: (tx: Tx) => Promise<unknown>) => Promise<unknown>,
  ): Promise<unknown> {
    const outer = this.#scope();
    const parent = outer?.state === 'open' && outer.tx === receiver ? outer : undefined;
    let settle!: (isCommitted: boolean) => void;
    const outcome = new Promise<boolean>((resolve) => (settle = resolve));
    let scope: Scope<Tx> | undefined;
    const end = (state: 'ended' | 'failed'): void => {
      if (scope !== undefined) scope.state = state;
      settle(state === 'ended');
    };
    // The state changes before the library commits or rolls back, because a later statement would commit by itself.
    const tracked = async (tx: Tx): Promise<unknown> => {
      scope = { tx, sql: this.sqlOf(tx), parent, state: 'open', outcome };
      try {
        // Prisma starts a returned query only when it is awaited, and its extensions may send.
        const result = await this.#storage.run(scope, async () => await run(tx));
        scope.state = parent === undefined ? 'committing' : 'ended';
        return result;
      } catch (reason) {
        end('failed');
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

/** A savepoint's work belongs to the transaction that contains it, once either has ended. */
function deciding<Tx>(scope: Scope<Tx> | undefined): Scope<Tx> | undefined {
  if (scope === undefined || scope.state === 'failed') return scope;
  const outer = deciding(scope.parent);
  const hasOutlived = scope.parent !== undefined && outer?.state !== 'open';
  return scope.state === 'ended' || hasOutlived ? outer : scope;
}
