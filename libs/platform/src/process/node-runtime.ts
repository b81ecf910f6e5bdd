import { AsyncLocalStorage } from 'node:async_hooks';
import { hostname } from 'node:os';
import type { Runtime } from '@trunkline/kernel';
import { withIsolatedContext } from './async-isolation.js';

/** All buses of the process share it, because a handler of one bus may send through another. */
const storage = new AsyncLocalStorage<unknown>();

export const nodeRuntime: Runtime = {
  get host() {
    return hostname();
  },
  pid: process.pid,
  handling: {
    current: () => storage.getStore(),
    enter: (value) => storage.enterWith(value),
    run: (value, run) => storage.run(value, run),
  },
  isolated: withIsolatedContext,
};
