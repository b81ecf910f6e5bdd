import { TrunklineError } from '@trunkline/bus/engine';
import { forwardersGroup, respondersGroup, workersGroup } from '@trunkline/kernel';
import type { RedisContext } from '../context.js';
import { type PartitionKeys, leaseKey } from '../keys.js';
import { script, workerScript } from '../script.js';
import { listMembers } from './member-list.js';

/** Keys: log, groups. Arguments: group. Once the stream has expired, only the set `groups` has the group. */
const HAS_GROUP = script(`
for _, group in ipairs(groups_of(KEYS[1])) do
  if group.name == ARGV[1] then return 1 end
end
return redis.call('SISMEMBER', KEYS[2], ARGV[1])`);

/** Keys: log, groups, lease. Arguments: group. */
const DELETE_GROUP = workerScript(`
if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('XGROUP', 'DESTROY', KEYS[1], ARGV[1]) end
redis.call('DEL', KEYS[3])
return redis.call('SREM', KEYS[2], ARGV[1])`);

/** See `RedisEngine.deleteGroup`. A group can read several channels, and all are checked before any is changed. */
export async function deleteGroup(context: RedisContext, group: string): Promise<void> {
  const refused = (detail: string): TrunklineError => new TrunklineError('ENGINE_REFUSED', detail);
  const names = await context.lister.names();
  const partitions = (await Promise.all(names.map((channel) => partitionsWith(context, channel, group)))).flat();
  if (partitions.length === 0) throw refused(`there is no group ${group}; a subscriber's group is named TOPIC.SERVICE`);
  for (const channel of new Set(partitions.map((each) => each.channel))) {
    if ([workersGroup, respondersGroup, forwardersGroup].some((groupOf) => groupOf(channel) === group))
      throw refused(`group ${group} belongs to the queue or call ${channel}; only a subscriber's group can be deleted`);
    if ((await listMembers(context, channel, group)).length > 0)
      throw refused(`group ${group} has members; stop them, then try again`);
  }
  await Promise.all(
    partitions.map((each) => context.reads.run(DELETE_GROUP, [each.log, each.groups, leaseKey(each, group)], [group])),
  );
}

async function partitionsWith({ keys, reads }: RedisContext, channel: string, group: string): Promise<PartitionKeys[]> {
  const [count] = (await reads.command('hmget', [keys.config(channel), 'partitions'])) as readonly (string | null)[];
  const all = Array.from({ length: Number(count) }, (_, partition) => keys.partition(channel, partition));
  const found = await Promise.all(all.map(({ log, groups }) => reads.run(HAS_GROUP, [log, groups], [group])));
  return all.filter((_, partition) => found[partition] === 1);
}
