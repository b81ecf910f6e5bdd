import type { Sql } from '../sql.js';
import { withTransactions } from './open-transactions.js';
import { TransactionTracker } from './transaction-tracker.js';
import { wrapMethod } from './wrap-method.js';

interface Library<Tx> {
  /** The method that runs its function argument in a transaction or savepoint. */
  readonly method: string;
  /** The client to which an object with that method belongs. */
  readonly clientOf: (receiver: object) => object;
  readonly sqlOf: (tx: Tx) => Sql;
}

/** Returns the function that gives each client of a library its one tracker. */
export function clientTrackers<Tx>({ method, clientOf, sqlOf }: Library<Tx>): (of: object) => TransactionTracker<Tx> {
  const trackers = new WeakMap<object, TransactionTracker<Tx>>();
  const wrapper: Parameters<typeof wrapMethod>[2] = (receiver, args, proceed) => {
    // Prisma also takes an array of queries, which runs no code that could send.
    const index = args.findIndex((each) => typeof each === 'function');
    if (index < 0) return proceed(args);
    const callback = args[index] as (tx: Tx) => unknown;
    const client = clientOf(receiver);
    let isOpen = true;
    // Prisma starts a returned query only when it is awaited, and its extensions may send.
    const run = (tx: Tx): Promise<unknown> =>
      withTransactions([{ client, isOpen: () => isOpen }], async () => await callback(tx));
    const begin = async (tracked: typeof run): Promise<unknown> =>
      await withTransactions([], () => proceed(args.with(index, tracked)));
    return (trackers.get(client)?.track(receiver, run, begin) ?? begin(run)).finally(() => (isOpen = false));
  };
  return (instance) => {
    const client = clientOf(instance);
    wrapMethod(instance, method, wrapper);
    if (!trackers.has(client)) trackers.set(client, new TransactionTracker(client, sqlOf));
    return trackers.get(client)!;
  };
}
