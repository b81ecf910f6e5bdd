import { AsyncLocalStorage } from 'node:async_hooks';
import type { Sql } from '../sql.js';

type Method = (this: unknown, ...args: unknown[]) => Promise<unknown>;

/** One run of a transaction's callback, and the asynchronous work that it starts. */
interface Scope<Tx> {
  readonly tx: Tx;
  readonly sql: Sql;
  /** For a savepoint, the transaction that contains it. */
  readonly parent: Scope<Tx> | undefined;
  state: 'open' | 'ended' | 'failed';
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

  /** The open transaction of the caller. */
  current(): Sql | undefined {
    const scope = this.#scope();
    return scope?.state === 'open' ? scope.sql : undefined;
  }

  /** Whether the caller was started by a transaction or savepoint that has failed since. */
  hasFailed(): boolean {
    return this.#scope()?.state === 'failed';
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
    let scope: Scope<Tx> | undefined;
    try {
      return await begin(async (tx) => {
        const own: Scope<Tx> = { tx, sql: this.sqlOf(tx), parent, state: 'open' };
        scope = own;
        // The state changes before the library commits or rolls back, because a later statement would commit by itself.
        try {
          // Prisma starts a returned query only when it is awaited, and its extensions may send.
          const result = await this.#storage.run(own, async () => await run(tx));
          own.state = 'ended';
          return result;
        } catch (reason) {
          own.state = 'failed';
          throw reason;
        }
      });
    } catch (reason) {
      if (scope !== undefined) scope.state = 'failed'; // The COMMIT may fail too.
      throw reason;
    }
  }

  /** Work that outlives a released savepoint belongs to the transaction that contains it. */
  #scope(): Scope<Tx> | undefined {
    let scope = this.#storage.getStore();
    while (scope?.state === 'ended') scope = scope.parent;
    return scope;
  }
}
