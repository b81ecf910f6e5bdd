import { TrunklineError } from './error.js';

/** Validates and returns a timeout: 1 ms to one day. */
export function checkedTimeout(what: string, timeoutMs: number): number {
  if (!(timeoutMs >= 1 && timeoutMs <= 86_400_000)) {
    throw new TrunklineError('MISUSE', `${what}: timeoutMs must be from 1 to 86400000 (one day), got ${timeoutMs}`);
  }
  return timeoutMs;
}
