import { TrunklineError } from '../core/error.js';
import { cron } from '../queues/cron.js';
import { type Recurrence, type RecurrenceDefinition, every } from '../queues/recurrence.js';

const CACHED_MAX = 10_000;

/** Parsing an expression and finding its next time are costly, and many schedules share one. */
const cached = new Map<string, Recurrence>();

/** The recurrence of a stored schedule. Throws for an invalid definition. */
export function storedRecurrence(definition: RecurrenceDefinition | undefined): Recurrence {
  if (definition === undefined) throw new TrunklineError('DECODE_FAILED', 'the schedule has no recurrence');
  if ('everyMs' in definition) return every(definition.everyMs);
  const { expression, timeZone } = definition;
  const key = `${timeZone} ${expression}`;
  let recurrence = cached.get(key);
  if (recurrence !== undefined) return recurrence;
  if (cached.size === CACHED_MAX) cached.clear();
  cached.set(key, (recurrence = cron(expression, { timeZone })));
  return recurrence;
}
