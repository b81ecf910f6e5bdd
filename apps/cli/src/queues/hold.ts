import { limit } from '@trunkline/bus';
import type { Session } from '../core/session.js';
import { formatTime } from '../core/time.js';

/** Shows or ends the wait of a named limit. The name from `rate.by` is never printed, because it may be an API key. */
export async function hold(
  session: Session,
  limitName: string,
  name: string | undefined,
  options: { readonly end?: boolean },
): Promise<void> {
  const defined = limit(limitName);
  const handle = (await session.bus()).hold(defined, name);
  const none =
    name === undefined
      ? `${limitName} has no hold; if its handlers have rate.by, add the name`
      : `${limitName} has no hold for this name`;
  if (options.end === true)
    return session.print.note((await handle.end()) ? 'ended the hold: handlers resume within 20 s' : none);
  const untilMs = await handle.untilMs();
  const rows = untilMs === undefined ? [] : [[limitName, formatTime(untilMs)]];
  session.print.result({ untilMs: untilMs ?? null }, () => ({ head: ['limit', 'held until'], rows, empty: none }));
}
