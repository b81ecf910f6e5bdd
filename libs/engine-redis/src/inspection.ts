import type { InspectedChannel, InspectedGroup, NameFilter } from '@trunkline/bus/engine';
import { hasRole, workersGroup } from '@trunkline/kernel';
import type { RedisContext } from './context.js';
import { type PartitionStats, storedStats, totalStats } from './jobs/stats.js';
import { leaseKey } from './keys.js';
import { FIRST_UNFINISHED_LUA } from './group/first-unfinished.js';
import { inspectMemberCount } from './group/member-list.js';
import { script } from './script.js';
import { CONFIG_FIELDS } from './scripts.js';

/** Channels are inspected in groups, so that other commands of this connection do not wait for all of them. */
const CHANNELS_PER_STEP = 50;

/** Keys: log, end, due, the prefix of its lease keys. Arguments: 1 for the last write's time. Returns a `PartitionReply`. */
const INSPECT_PARTITION = script(`${FIRST_UNFINISHED_LUA}
local first, last = first_from(KEYS[1], 0), end_of(KEYS[2])
local start, groups = first and seq_of(first) - 1 or last, {}
for at, group in ipairs(groups_of(KEYS[1])) do
  local lease = KEYS[4] .. group.name
  local leases = redis.call('HEXISTS', lease, 'cursor')
  local position = leases == 1 and first_unfinished(string.sub(KEYS[1], 1, -4), group.name) or group.seq
  groups[at] = { group.name, math.max(start, position), unfinished(lease, group.seq, first, last), leases }
end
local due = redis.call('ZRANGE', KEYS[3], '0', '0', 'WITHSCORES')[2] or '0'
local about, written = ARGV[1] == '1' and redis.pcall('XINFO', 'STREAM', KEYS[1]) or {}, '0'
for at = 1, about.err and 0 or #about, 2 do
  if about[at] == 'last-generated-id' then written = text(time_of(about[at + 1])) end
end
return { start, last, redis.call('ZCARD', KEYS[3]), due, groups, written, redis.call('XLEN', KEYS[1]) }`);

type PartitionReply = readonly [
  start: number,
  end: number,
  delayed: number,
  nextDueMs: string,
  groups: readonly (readonly [name: string, position: number, lag: number, leases: number])[],
  lastWriteMs: string,
  messages: number,
];

/** `messages` is the number of stored messages, which compaction makes smaller than the range of their offsets. */
type RedisChannel = Required<InspectedChannel> & { readonly messages: number };

/**
 * Describes the selected channels that exist. It changes no message or position. `isTimed` selects those that get
 * `lastAtMs`, for which Redis copies two messages of each partition.
 */
export async function inspectChannels(
  context: RedisContext,
  filter: NameFilter,
  isTimed = (channel: string): boolean => hasRole(channel, 'schedule'),
): Promise<RedisChannel[]> {
  const names = typeof filter === 'function' ? (await context.lister.names()).filter(filter) : [...new Set(filter)];
  const channels: RedisChannel[] = [];
  for (let at = 0; at < names.length; at += CHANNELS_PER_STEP) {
    const step = names
      .slice(at, at + CHANNELS_PER_STEP)
      .map((channel) => inspectChannel(context, channel, isTimed(channel)));
    channels.push(...(await Promise.all(step)).filter(({ partitions }) => partitions.length > 0));
  }
  return channels;
}

/** It bypasses the cache of channel settings, because this process would restore every cached channel if deleted. */
async function inspectChannel(context: RedisContext, channel: string, isTimed: boolean): Promise<RedisChannel> {
  const { keys, reads } = context;
  const config = await reads.command('hmget', [keys.config(channel), ...CONFIG_FIELDS]);
  const [count, , , work, store] = config as readonly (string | null)[];
  const replies = await Promise.all(
    Array.from({ length: Number(count) }, async (_, index) => {
      const partition = keys.partition(channel, index);
      const scriptKeys = [partition.log, partition.end, partition.due, leaseKey(partition, '')];
      return (await reads.run(INSPECT_PARTITION, scriptKeys, [Number(isTimed)])) as PartitionReply;
    }),
  );
  const rows = replies.flatMap(([, , , , groups], partition) =>
    groups.map(([group, position, lag, leases]) => ({ group, leases, progress: { partition, position, lag } })),
  );
  const groups = [...new Set(rows.map(({ group }) => group))].map(async (group): Promise<InspectedGroup> => {
    const own = rows.filter((row) => row.group === group);
    return {
      group,
      members: await inspectMemberCount(context, channel, group),
      sharing: own.some(({ leases }) => leases === 1) ? 'leases' : 'partitions',
      partitions: own.map(({ progress }) => progress),
    };
  });
  const dueTimes = replies.map(([, , , dueMs]) => Number(dueMs)).filter((dueMs) => dueMs > 0);
  const lastAtMs = Math.max(...replies.map(([, , , , , writtenMs]) => Number(writtenMs)));
  const inspected = {
    channel,
    isWork: work === '1',
    lastAtMs: lastAtMs > 0 ? lastAtMs : undefined,
    messages: replies.reduce((sum, [, , , , , , messages]) => sum + messages, 0),
    partitions: replies.map(([start, end]) => ({ start, end })),
    delayed: {
      count: replies.reduce((sum, [, , delayed]) => sum + delayed, 0),
      nextMs: dueTimes.length === 0 ? undefined : Math.min(...dueTimes),
    },
    groups: await Promise.all(groups),
  };
  const stored = store === '1' ? await storedStats(context, channel) : undefined;
  return stored === undefined ? inspected : withStoredJobs(inspected, stored);
}

/** The stream's group says nothing about the workers of the job store. */
function withStoredJobs(inspected: RedisChannel, stored: readonly PartitionStats[]): RedisChannel {
  const { channel, delayed, groups } = inspected;
  const { counts, workers: members } = totalStats(stored);
  const nextMs = Math.min(delayed.nextMs ?? Infinity, ...stored.map(({ nextDueMs }) => nextDueMs || Infinity));
  const partitions = stored.map(({ position, lag }, partition) => ({ partition, position, lag }));
  const workers = { group: workersGroup(channel), members, sharing: 'leases', partitions } as const;
  return {
    ...inspected,
    delayed: { count: delayed.count + counts.delayed, nextMs: nextMs === Infinity ? undefined : nextMs },
    groups: [workers, ...groups.filter(({ group }) => group !== workers.group)],
  };
}
