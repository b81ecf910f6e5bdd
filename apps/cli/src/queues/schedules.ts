import { DelayedJobCounter, Timestamps, lastTicks, logQueue, storedRanges } from '@trunkline/bus/internal';
import { baseOf, hasRole } from '@trunkline/kernel';
import { failIfUnknown } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { announcedSchedules } from './announced.js';
import { type ListedSchedule, schedulesTable } from './format.js';
import { inspectLogStore } from './log-store.js';
import { storedQueues, declaredSchedules } from './stored.js';

export async function schedules(session: Session): Promise<void> {
  const [inStore, moved] = await Promise.all([
    announcedSchedules(session).then((announced) => declaredSchedules(session, announced)),
    // The channel of a schedule that was moved is an empty queue of the job store.
    storedQueues(session, (channel) => hasRole(channel, 'schedule')),
  ]);
  const isOnLog = (channel: string): boolean => hasRole(channel, 'schedule') && !inStore.has(channel);
  const { state, inspector } = await inspectLogStore(session, moved, isOnLog);
  const names = [...state.topics.keys()].filter(isOnLog);
  const lastOf = await lastTicks(new Timestamps(inspector), state, names, session.signal);
  // Reading the delay logs needs rights that a list without such schedules does not.
  const delayedOf =
    names.length === 0 ? undefined : await new DelayedJobCounter(inspector).count(state, session.signal);
  const onLog = names.map((name): ListedSchedule => {
    const { workers } = logQueue(state, name);
    return { schedule: baseOf(name, 'schedule'), lastMs: lastOf(name), nextMs: delayedOf?.(name)?.nextMs, workers };
  });
  if (names.some((name) => delayedOf?.(name) === undefined))
    session.print.note('next runs are not shown, because the delayed jobs are too many or cannot be read');
  const stored = [...inStore].map(([channel, { summary }]): ListedSchedule => {
    const { lastAtMs, nextDueAtMs, workers } = summary;
    return { schedule: baseOf(channel, 'schedule'), lastMs: lastAtMs, nextMs: nextDueAtMs, workers };
  });
  const listed = [...onLog, ...stored].sort((a, b) => (a.schedule < b.schedule ? -1 : 1));
  session.print.result(listed, () => schedulesTable(listed));
  failIfUnknown(
    names.map((name) => (storedRanges(state.topics.get(name)) === undefined ? logQueue(state, name).error : undefined)),
  );
}
