import { channelFor } from '@trunkline/kernel';
import type { Session } from '../core/session.js';

/** The channels of a queue. One with priorities has two. */
export async function channelsOf(session: Session, name: string): Promise<readonly string[]> {
  const high = channelFor(name, 'high');
  return (await channelExists(session, high)) ? [name, high] : [name];
}

export async function channelExists(session: Session, name: string): Promise<boolean> {
  const redis = await session.redis();
  if (redis !== undefined) return (await redis.overview([name])).length > 0;
  return (await (await session.admin()).topics.list()).some((topic) => topic.name === name);
}
