import { setTimeout as sleep } from 'node:timers/promises';

/** Longer than a blocked handler and a lease together. */
export const TIMEOUT_MS = 150_000;
const POLL_MS = 500;

/** Rejects if `promise` takes too long. `describe` returns what was awaited. */
export function withDeadline(describe, promise) {
  const { promise: deadline, reject } = Promise.withResolvers();
  const timer = setTimeout(() => reject(new Error(`timed out waiting for ${describe()}`)), TIMEOUT_MS);
  return Promise.race([promise, deadline]).finally(() => clearTimeout(timer));
}

/** Polls `pending` until it returns an empty list. A timeout names what was left. */
export function waitForNone(what, pending) {
  const stopped = new AbortController();
  let left = [];
  const poll = async () => {
    while ((left = await pending()).length > 0) await sleep(POLL_MS, undefined, { signal: stopped.signal });
  };
  return withDeadline(() => `${what}: ${JSON.stringify(left.slice(0, 5))}`, poll()).finally(() => stopped.abort());
}
