import { TrunklineError } from '../core/error.js';

/** When something happens again. Every process of a service must come to the same times. */
export interface Recurrence {
  /** What it is, for people: `every 60000 ms`, `0 3 * * * Europe/Berlin`. */
  readonly text: string;
  /** The first time after `afterMs` (ms since 1970); undefined when there is none any more. */
  next(afterMs: number): number | undefined;
}

/** Each multiple of `ms` since 1970: `every(3_600_000)` is on the hour, UTC. 1 second to a year. */
export function every(ms: number): Recurrence {
  if (!(Number.isSafeInteger(ms) && ms >= 1_000 && ms <= 31_536_000_000)) {
    throw new TrunklineError('MISUSE', `every(${ms}): give whole milliseconds from 1000 to 31536000000 (365 days)`);
  }
  return { text: `every ${ms} ms`, next: (afterMs) => (Math.floor(afterMs / ms) + 1) * ms };
}
