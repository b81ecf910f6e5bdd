import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';

/** A transaction of any client. It is recorded only to reject a send that cannot join it. */
export interface OpenTransaction {
  /** The client whose callback it runs. The transaction of a query runner has none. */
  readonly client?: object;
  isOpen(): boolean;
}

const storage = new AsyncLocalStorage<readonly OpenTransaction[]>();
/** Set only while the code that has awaited a transaction's start resumes. */
let enterResumed: (() => void) | undefined;

// With `--no-async-context-frame`, the requests on a kept-alive connection share one context, so each would inherit
// what another entered.
subscribe('http.server.request.start', () => {
  if (entered().length > 0) storage.enterWith([]);
});

/** The open transactions of the caller, with the innermost last. */
export function openTransactions(): readonly OpenTransaction[] {
  enterResumed?.();
  return entered();
}

/** Calls `run` with further transactions. Those that it enters do not leak to the caller. */
export function withTransactions<T>(added: readonly OpenTransaction[], run: () => T): T {
  return storage.run([...openTransactions(), ...added], run);
}

/** Adds a transaction to the current context, which the synchronous callers of the running function share. */
export function enterTransaction(transaction: OpenTransaction): void {
  if (storage.getStore()?.includes(transaction) !== true) storage.enterWith([...entered(), transaction]);
}

/**
 * Calls `start`, and adds its transaction to the context of the code that awaits the result. Entering it during the call
 * would also affect whatever the same tick starts next, such as a sibling in `Promise.all` or another socket's message.
 *
 * The reactions to a promise are consecutive microtasks, so a hook that is enabled only around them sees no other code.
 * It runs when a reaction creates a promise or timer, or before each reaction with `--no-async-context-frame`.
 */
export function enterWhenResumed<T>(transaction: OpenTransaction, start: () => Promise<T>): Promise<T> {
  const enter = (): void => enterTransaction(transaction);
  const hook = createHook({ init: enter, before: enter });
  return new Promise((resolve, reject) => {
    withTransactions([], start).then((result) => {
      void Promise.resolve().then(() => {
        enterResumed = enter;
        hook.enable();
      });
      resolve(result);
      void Promise.resolve().then(() => {
        enterResumed = undefined;
        hook.disable();
      });
    }, reject);
  });
}

function entered(): readonly OpenTransaction[] {
  return storage.getStore()?.filter((each) => each.isOpen()) ?? [];
}
