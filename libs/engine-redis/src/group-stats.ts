import type { RedisContext } from './context.js';
import { storedStats, totalStats } from './jobs/stats.js';
import { leaseKey, workersGroup } from './keys.js';
import { LAG, MEMBERS } from './scripts.js';

/** Lists the members without joining the group. */
const NO_MEMBER = '';

export async function countMembers(context: RedisContext, channel: string, group: string): Promise<number> {
  const { keys, reads } = context;
  const stored = group === workersGroup(channel) ? await storedStats(context, channel) : undefined;
  if (stored !== undefined) return totalStats(stored).workers;
  const alive = await reads.run(MEMBERS, [keys.members(channel, group)], [NO_MEMBER, 0]);
  return (alive as readonly string[]).length;
}

export async function countLag(context: RedisContext, channel: string, group: string): Promise<number> {
  const { keys, reads, channels } = context;
  const { partitions } = await channels.find(channel);
  const stored = group === workersGroup(channel) ? await storedStats(context, channel) : undefined;
  if (stored !== undefined) return totalStats(stored).lag;
  const lags = await Promise.all(
    Array.from({ length: partitions }, (_, partition) => {
      const partitionKeys = keys.partition(channel, partition);
      return reads.run(LAG, [partitionKeys.log, partitionKeys.end, leaseKey(partitionKeys, group)], [group]);
    }),
  );
  return lags.reduce<number>((sum, each) => sum + Number(each), 0);
}
