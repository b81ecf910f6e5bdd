import { Cron, CronPattern } from 'croner';
import { TrunklineError } from '../../core/errors/error.js';
import { fromNestDialect } from './cron-dialect.js';
import type { Recurrence } from './recurrence.js';

/** Options for {@link cron}. */
export interface CronOptions {
  /**
   * An IANA name such as `Europe/Berlin`. Default: `UTC`, so that all processes agree regardless of their system time
   * zone.
   */
  readonly timeZone?: string;
}

/**
 * Creates a recurrence from a cron expression. An optional sixth field at the front is the seconds. Every expression
 * of `@nestjs/schedule` is accepted.
 *
 * When clocks go forward, a skipped time runs immediately after the gap. When they go back, a fixed time runs once.
 * Lists and ranges (`30 2,14 * * *`) are fixed times too; wildcards and steps follow the elapsed time.
 *
 * @throws {TrunklineError} `MISUSE` for an invalid expression or time zone.
 * @example
 * cron('0 3 * * *', { timeZone: 'Europe/Berlin' }); // every day at 03:00
 */
export function cron(expression: string, { timeZone = 'UTC' }: CronOptions = {}): Recurrence {
  const { pattern, standard } = parseCron(expression, timeZone);
  // Every announcement of the process requests the next run, and finding it is costly.
  let latest = { afterMs: 0, nextMs: 0 };
  return {
    text: timeZone === 'UTC' ? expression : `${expression} ${timeZone}`,
    definition: { expression: standard, timeZone }, // Earlier releases read only the standard form.
    next(afterMs) {
      if (afterMs >= latest.afterMs && afterMs < latest.nextMs) return latest.nextMs;
      const nextMs = pattern.nextRun(new Date(afterMs))?.getTime();
      if (nextMs !== undefined) latest = { afterMs, nextMs };
      return nextMs;
    },
  };
}

function parseCron(expression: string, timeZone: string): { pattern: Cron; standard: string } {
  try {
    const standard = isStandard(expression) ? expression : fromNestDialect(expression);
    const pattern = new Cron(standard, { timezone: timeZone, paused: true, fixedTimeRule: 'no-wildcard' });
    pattern.nextRun(new Date(0)); // croner detects an invalid time zone only here.
    return { pattern, standard };
  } catch (reason) {
    const detail = reason instanceof Error ? reason.message : String(reason);
    throw new TrunklineError(
      'MISUSE',
      `cron("${expression}", "${timeZone}"): ${detail}; use five or six fields and an IANA time zone`,
    );
  }
}

function isStandard(expression: string): boolean {
  try {
    return Boolean(new CronPattern(expression));
  } catch {
    return false;
  }
}
