import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { hostname } from 'node:os';
import type { Runtime } from '@trunkline/kernel';
import { inEmptyNamespaces } from './cls-namespaces.js';
import { configuredHeapBytes, memoryLimitBytes } from './process-limits.js';
import { untraced } from './untraced.js';

/** All buses of the process share it, because a handler of one bus may send through another. */
const storage = new AsyncLocalStorage<unknown>();
/** The async context in which this file was loaded, before the application has entered any `AsyncLocalStorage`. */
const ROOT = new AsyncResource('Trunkline');

export const nodeRuntime: Runtime = {
  get host() {
    return hostname();
  },
  pid: process.pid,
  get memoryBytes() {
    return memoryLimitBytes();
  },
  get heapBytes() {
    return configuredHeapBytes();
  },
  handling: {
    current: () => storage.getStore(),
    enter: (value) => storage.enterWith(value),
    run: (value, run) => storage.run(value, run),
  },
  isolated: withIsolatedContext,
  untraced,
};

/**
 * Wraps `run` so that each call has a clean async context of its own. An engine delivers from whichever context woke it
 * up, which may be that of a sender or of the previous message.
 */
export function withIsolatedContext<Input, Output>(run: (input: Input) => Output): (input: Input) => Output {
  // With `--no-async-context-frame`, `enterWith` writes to the current resource, so calls cannot share one.
  const inOwnScope = (input: Input): Output =>
    new AsyncResource('TrunklineDelivery').runInAsyncScope(run, undefined, input);
  return (input) => ROOT.runInAsyncScope(inEmptyNamespaces<Input, Output>, undefined, inOwnScope, input);
}
