import type { Session } from '../core/session.js';
import { announcedQueue } from '../queues/announced.js';
import { channelExists } from '../queues/channels.js';
import { findStored, holdsSchedules } from '../queues/stored.js';

/**
 * Whether a queue is tracked. The job store does not know contracts, so its queues are judged by their jobs and by the
 * announcements. Undefined for an empty queue that no process has announced.
 */
export async function isTracked(session: Session, name: string): Promise<boolean | undefined> {
  const stored = await findStored(session, name);
  if (stored === undefined) return await channelExists(session, `${name}.tl-jobs`);
  if (holdsSchedules(name)) return false;
  if ((await stored.list({ order: 'id', limit: 1 })).jobs.length > 0) return true;
  const announced = await announcedQueue(session, name);
  if (announced !== undefined) return announced.tracked;
  return (await stored.list({ order: 'newest', limit: 1 })).jobs.length > 0 ? false : undefined;
}
