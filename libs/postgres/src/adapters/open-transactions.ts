import { AsyncLocalStorage } from 'node:async_hooks';

/** A transaction of any client. It is recorded only to warn of a send that does not join it. */
export interface OpenTransaction {
  /** The client whose callback it runs. The transaction of a query runner has none. */
  readonly client?: object;
  isOpen(): boolean;
}

const storage = new AsyncLocalStorage<readonly OpenTransaction[]>();

/** The open transactions of the caller, with the innermost last. */
export function openTransactions(): readonly OpenTransaction[] {
  return storage.getStore()?.filter((each) => each.isOpen()) ?? [];
}

/** Calls `run` with further transactions. Those that it enters do not leak to the caller. */
export function withTransactions<T>(added: readonly OpenTransaction[], run: () => T): T {
  return storage.run([...openTransactions(), ...added], run);
}

/** Adds a transaction to the caller's context. It can leak to a sibling in `Promise.all`, so no send may join it. */
export function enterTransaction(transaction: OpenTransaction): void {
  if (storage.getStore()?.includes(transaction) !== true) storage.enterWith([...openTransactions(), transaction]);
}
