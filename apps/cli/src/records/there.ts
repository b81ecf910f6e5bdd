import { Fault } from '../core/fault.js';
import type { Session } from '../core/session.js';
import { placesOf } from './read.js';

/**
 * Resolves with the partition count of a topic, queue or call. Throws Fault if it or the partition does not exist, so
 * that a mistyped name creates nothing.
 */
export async function mustBeThere(session: Session, name: string, partition?: number): Promise<number> {
  const redis = await session.redis();
  const partitions =
    redis === undefined
      ? await placesOf(await session.admin(), name)
      : (await redis.overview((channel) => channel === name))[0]?.ends;
  if (partitions === undefined) throw new Fault(`there is no topic, queue or call ${name} on this Redis`);
  if (partition === undefined || partition < partitions.length) return partitions.length;
  throw new Fault(`${name} has no partition ${partition}; it has 0 to ${partitions.length - 1}`);
}
