import type { EngineQueue } from '@trunkline/bus/engine';
import { channelFor } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { announcedQueue } from '../queues/announced.js';
import { channelExists } from '../queues/channels.js';
import { findStored, holdsSchedules, requireStored } from '../queues/stored.js';
import { requireTopic } from '../records/require-topic.js';

/**
 * Whether a queue is tracked. The job store does not know contracts, so its queues are judged by their jobs and by the
 * announcements. Undefined for an empty queue that no process has announced.
 */
export async function isTracked(session: Session, name: string): Promise<boolean | undefined> {
  const stored = await findStored(session, name);
  if (stored === undefined) return await channelExists(session, channelFor(name, 'jobs'));
  if (holdsSchedules(name)) return false;
  if ((await stored.list({ order: 'id', limit: 1 })).jobs.length > 0) return true;
  const announced = await announcedQueue(session, name);
  if (announced !== undefined) return announced.tracked;
  return (await stored.list({ order: 'newest', limit: 1 })).jobs.length > 0 ? false : undefined;
}

/** The bus would create the state log of any queue that it is asked about. */
export async function requireTracked(session: Session, name: string): Promise<void> {
  await requireTopic(session, name);
  if ((await isTracked(session, name)) === false)
    throw new CliError(`${name} is not a tracked queue; define it with tracked: true`);
}

export async function requireTrackedStore(session: Session, name: string, feature: string): Promise<EngineQueue> {
  const stored = await requireStored(session, name, feature);
  await requireTracked(session, name);
  return stored;
}
