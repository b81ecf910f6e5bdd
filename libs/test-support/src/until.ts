import { asError } from '@trunkline/kernel';

const POLL_INTERVAL_MS = 10;
/** The tests for Windows run under Wine, where files, timers and new processes are several times slower. */
const DEFAULT_LIMIT_MS = process.platform === 'win32' ? 120_000 : 20_000;

/**
 * Polls `condition` until it returns something other than false or undefined, and resolves with that value. A thrown
 * error counts as "not yet". After `limitMs` it rejects with `what` and the last error.
 */
export async function until<T>(
  what: string,
  condition: () => T | Promise<T>,
  limitMs = DEFAULT_LIMIT_MS,
): Promise<Exclude<T, false | undefined>> {
  const startedMs = performance.now();
  let last: unknown;
  while (performance.now() - startedMs < limitMs) {
    try {
      const value = await condition();
      if (value !== false && value !== undefined) return value as Exclude<T, false | undefined>;
      last = undefined;
    } catch (reason) {
      last = reason;
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
  throw new Error(`not within ${limitMs} ms: ${what}${last === undefined ? '' : ` (${asError(last).message})`}`);
}
