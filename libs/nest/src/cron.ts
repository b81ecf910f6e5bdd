import type { Recurrence } from '@trunkline/bus';
import { Cron } from 'croner';
import { misuse } from './errors.js';

/** How a cron expression is read. */
export interface CronOptions {
  /** IANA name, as `Europe/Berlin`. Default `UTC`, so that all processes agree whatever their machines say. */
  readonly timeZone?: string;
}

/**
 * The times of a cron expression: `0 3 * * *` at three o'clock each day; a sixth field in front is seconds. When clocks are
 * put forward, a time that does not exist comes right after; when they are put back, a fixed time comes once.
 * Lists and ranges (`30 2,14 * * *`) are fixed times too; wildcards and steps follow the elapsed time.
 *
 * Throws `MISUSE` for what is no expression or no time zone.
 */
export function cron(expression: string, { timeZone = 'UTC' }: CronOptions = {}): Recurrence {
  const pattern = parsed(expression, timeZone);
  return {
    text: timeZone === 'UTC' ? expression : `${expression} ${timeZone}`,
    next: (afterMs) => pattern.nextRun(new Date(afterMs))?.getTime(),
  };
}

function parsed(expression: string, timeZone: string): Cron {
  try {
    const pattern = new Cron(expression, { timezone: timeZone, paused: true, fixedTimeRule: 'no-wildcard' });
    pattern.nextRun(new Date(0)); // A wrong time zone shows only now.
    return pattern;
  } catch (reason) {
    const said = reason instanceof Error ? reason.message : String(reason);
    throw misuse(`cron("${expression}", "${timeZone}"): ${said}; give five or six fields and an IANA time zone`);
  }
}
