import { workersGroup } from '@trunkline/kernel';
import type { RedisContext } from './context.js';
import { storedStats, totalStats } from './jobs/stats.js';
import { leaseKey } from './keys.js';
import { FIRST_UNFINISHED_LUA } from './group/first-unfinished.js';
import { listMembers } from './group/member-list.js';
import { script } from './script.js';
import { LAG } from './scripts.js';

/** Keys: log, end, lease. Arguments: group. Returns the time of the oldest unfinished message, or `0`. */
const OLDEST_UNFINISHED = script(`${FIRST_UNFINISHED_LUA}
local position = 0
for _, group in ipairs(groups_of(KEYS[1])) do
  if group.name == ARGV[1] then position = group.seq end
end
if unfinished(KEYS[3], position, first_from(KEYS[1], 0), end_of(KEYS[2])) == 0 then return '0' end
if redis.call('HEXISTS', KEYS[3], 'cursor') == 1 then
  position = first_unfinished(string.sub(KEYS[1], 1, -4), ARGV[1]) or position
end
local oldest = first_from(KEYS[1], position + 1)
return oldest and text(time_of(oldest)) or '0'`);

/** Keys: log. Arguments: group. */
const HAS_POSITION = script(`
for _, group in ipairs(groups_of(KEYS[1])) do
  if group.name == ARGV[1] then return 1 end
end
return 0`);

export async function hasPosition(context: RedisContext, channel: string, group: string): Promise<boolean> {
  const { keys, reads, channels } = context;
  const { partitions } = await channels.find(channel);
  const replies = await Promise.all(
    Array.from({ length: partitions }, (_, partition) =>
      reads.run(HAS_POSITION, [keys.partition(channel, partition).log], [group]),
    ),
  );
  return replies.some((reply) => Number(reply) === 1);
}

export async function countMembers(context: RedisContext, channel: string, group: string): Promise<number> {
  const stored = group === workersGroup(channel) ? await storedStats(context, channel) : undefined;
  if (stored !== undefined) return totalStats(stored).workers;
  return (await listMembers(context, channel, group)).length;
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

export async function oldestUnfinished(
  context: RedisContext,
  channel: string,
  group: string,
): Promise<number | undefined> {
  const { keys, reads, channels } = context;
  const { partitions } = await channels.find(channel);
  const replies = await Promise.all(
    Array.from({ length: partitions }, (_, partition) => {
      const partitionKeys = keys.partition(channel, partition);
      return reads.run(
        OLDEST_UNFINISHED,
        [partitionKeys.log, partitionKeys.end, leaseKey(partitionKeys, group)],
        [group],
      );
    }),
  );
  const times = replies.map(Number).filter((timeMs) => timeMs > 0);
  return times.length === 0 ? undefined : Math.min(...times);
}
