const SETTLED = Promise.resolve();

/**
 * Runs something as a microtask, for hot paths: a third of the cost of `queueMicrotask`, which makes an async resource for
 * each call. What it throws is an unhandled rejection.
 */
export function soon(run: () => void): void {
  void SETTLED.then(run);
}
