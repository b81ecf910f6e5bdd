import type { Clock } from './clock.js';

/** Keys may come from data, so an owner's further ones are neither kept nor logged. */
const KEYS_MAX = 1_000;
const seenKeys = new WeakMap<object, Set<string>>();
const dueTimes = new WeakMap<object, number>();

/** True only at the first call with this `owner` and `key`. It guards a log line that must not repeat. */
export function isFirstTime(owner: object, key = ''): boolean {
  const seen = seenKeys.get(owner) ?? new Set();
  if (seen.has(key) || seen.size >= KEYS_MAX) return false;
  seenKeys.set(owner, seen.add(key));
  return true;
}

/** True at most once in `intervalMs` for each `owner`. It guards a log line that must not flood the log. */
export function isFirstWithin(owner: object, clock: Pick<Clock, 'monotonicMs'>, intervalMs: number): boolean {
  if (clock.monotonicMs() < (dueTimes.get(owner) ?? -Infinity)) return false;
  dueTimes.set(owner, clock.monotonicMs() + intervalMs);
  return true;
}
