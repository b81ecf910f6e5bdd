import { setTimeout as sleep } from 'node:timers/promises';

/** Polls `condition` until it is truthy. `describe` is a text, or a function that builds one when the time is up. */
export async function waitFor(describe, condition, timeoutMs = 60_000) {
  const deadline = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > deadline) {
      throw new Error(`timed out waiting for ${typeof describe === 'function' ? describe() : describe}`);
    }
    await sleep(20);
  }
}
