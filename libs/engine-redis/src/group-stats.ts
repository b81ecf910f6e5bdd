import type { RedisContext } from './context.js';
import { leaseKey } from './keys.js';
import { LAG, MEMBERS } from './scripts.js';

/** Lists the members without joining the group. */
const NO_MEMBER = '';

export async function countMembers({ keys, reads }: RedisContext, channel: string, group: string): Promise<number> {
  const alive = await reads.run(MEMBERS, [keys.members(channel, group)], [NO_MEMBER, 0]);
  return (alive as readonly string[]).length;
}

export async function countLag(
  { keys, reads, channels }: RedisContext,
  channel: string,
  group: string,
): Promise<number> {
  const { partitions } = await channels.find(channel);
  const lags = await Promise.all(
    Array.from({ length: partitions }, (_, partition) => {
      const partitionKeys = keys.partition(channel, partition);
      return reads.run(LAG, [partitionKeys.log, partitionKeys.end, leaseKey(partitionKeys, group)], [group]);
    }),
  );
  return lags.reduce<number>((sum, each) => sum + Number(each), 0);
}
