import { forwardersGroup, hasRole, isDelayLog, queueOfWorkers } from '@trunkline/kernel';
import { inspect } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { type StoredQueues, isLeftover } from './stored.js';

/** Reads the queues or schedules of the log-based store that `isWanted` accepts, with their workers and delay logs. */
export function inspectLogStore(
  session: Session,
  stored: StoredQueues,
  isWanted: (channel: string) => boolean,
): ReturnType<typeof inspect> {
  const channels = (name: string): boolean =>
    (isWanted(name) || isDelayLog(name)) && !stored.has(name) && !isLeftover(name, stored);
  const isOwn = (queue: string | undefined): boolean => queue !== undefined && channels(queue);
  return inspect(session, {
    channels,
    groups: (name) => name.endsWith(forwardersGroup('')) || isOwn(queueOfWorkers(name)),
    offsets: (name) => isDelayLog(name) || hasRole(name, 'schedule'),
  });
}
