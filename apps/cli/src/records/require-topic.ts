import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { topicPartitionsOf } from './read.js';

/**
 * Resolves with the partition count of a topic, queue or call. Throws CliError if it or the partition does not exist, so
 * that a mistyped name creates nothing.
 */
export async function requireTopic(session: Session, name: string, partition?: number): Promise<number> {
  const redis = await session.redis();
  const partitions =
    redis === undefined
      ? await topicPartitionsOf(await session.admin(), name)
      : (await redis.overview([name]))[0]?.ends;
  if (partitions === undefined) throw new CliError(`there is no topic, queue or call ${name} on this Redis server`);
  if (partition === undefined || partition < partitions.length) return partitions.length;
  throw new CliError(`${name} has no partition ${partition}; it has 0 to ${partitions.length - 1}`);
}
