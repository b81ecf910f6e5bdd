import { DelayedJobCounter, logQueue, unfinishedJobs } from '@trunkline/bus/internal';
import { asError, workersGroup } from '@trunkline/kernel';
import { failIfUnknown } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { countDeadLetters } from '../dead/counts.js';
import { type ListedQueue, queuesTable } from './format.js';
import { inspectLogStore } from './log-store.js';
import { pausedGroups } from './paused.js';
import { holdsSchedules, isLeftover, storedQueues } from './stored.js';

export async function queues(session: Session): Promise<void> {
  const stored = await storedQueues(session);
  const errors: (string | undefined)[] = [];
  const [{ state, inspector }, paused, dead] = await Promise.all([
    inspectLogStore(session, stored, (name) => !holdsSchedules(name)),
    pausedGroups(session).catch((reason: unknown) => void errors.push(asError(reason).message)),
    countDeadLetters(session),
  ]);
  errors.push(state.groupsError);
  const shared = (queue: string): Pick<ListedQueue, 'paused' | 'dead'> => {
    const group = workersGroup(queue);
    const { letters = 0, redriven = 0 } = dead.counts.find((each) => each.group === group) ?? {};
    errors.push(dead.errors.get(group));
    return { paused: paused?.has(group), dead: dead.errors.has(group) ? undefined : letters - redriven };
  };
  // On a broker, a topic counts as a queue once its `.workers` group exists.
  const isQueue = (name: string): boolean => state.topics.get(name)?.isWork ?? state.groups.has(workersGroup(name));
  const names = new Set(state.topics.keys().filter(isQueue));
  const delayedOf = await new DelayedJobCounter(inspector).count(state, session.signal);
  const onLog = [...names]
    .filter((name) => !isLeftover(name, names))
    .map((queue): ListedQueue => {
      const { unfinished: open, sharing, workers, error } = logQueue(state, queue);
      errors.push(error);
      return { queue, open, sharing, workers, delayed: delayedOf(queue)?.count, ...shared(queue) };
    });
  const inStore = [...stored]
    .filter(([name]) => !holdsSchedules(name))
    .map(async ([queue, store]): Promise<ListedQueue> => {
      const stats = await store.stats();
      const { workers, counts } = stats;
      return {
        queue,
        open: unfinishedJobs(stats),
        sharing: 'leases',
        workers,
        delayed: counts.delayed,
        ...shared(queue),
      };
    });
  const listed = [...onLog, ...(await Promise.all(inStore))].sort((a, b) => (a.queue < b.queue ? -1 : 1));
  session.print.result(listed, () => queuesTable(listed));
  if (listed.some(({ delayed }) => delayed === undefined))
    session.print.note('delayed jobs were not counted, because there are too many or they cannot be read');
  failIfUnknown(errors);
}
