const SETTLED = Promise.resolve();

/**
 * Runs a callback as a microtask, for hot paths. It is cheaper than `queueMicrotask`, which creates an async resource
 * for each call. An exception in the callback becomes an unhandled rejection.
 */
export function soon(run: () => void): void {
  void SETTLED.then(run);
}
