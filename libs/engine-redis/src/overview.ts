import type { ListedChannel } from '@trunkline/bus/engine';
import { workersGroup } from '@trunkline/kernel';
import { storedStats, totalStats } from './jobs/stats.js';
import { listMembers } from './group/member-list.js';
import { leaseKey } from './keys.js';
import type { RedisContext } from './context.js';
import { CONFIG_FIELDS, PARTITION_STATS } from './scripts.js';

/** The current state of a channel, for operators and tools. */
export interface ChannelOverview {
  readonly channel: string;
  /** Whether the messages are jobs. */
  readonly isWork: boolean;
  /** The offset of the next message of each partition. */
  readonly ends: readonly number[];
  /** The number of stored messages, read or not, excluding delayed ones. */
  readonly messages: number;
  /** When the last message was written, in ms since 1970. Undefined if there was none, or the stream has expired. */
  readonly lastMs: number | undefined;
  /** The number of delayed messages. */
  readonly delayed: number;
  /** When the next delayed message is due, in ms since 1970. */
  readonly nextMs: number | undefined;
  readonly groups: readonly GroupOverview[];
}

/** A group that reads or has read a channel. */
export interface GroupOverview {
  readonly group: string;
  /** The number of unacknowledged messages. */
  readonly lag: number;
  /** The number of live members, in all processes. */
  readonly members: number;
  /** How its members divide the messages. */
  readonly sharing?: 'leases' | 'partitions';
}

/** Describes the existing channels that `selection` names or accepts, sorted by name. */
export async function overviewOf(
  context: RedisContext,
  selection: readonly string[] | ((channel: string) => boolean),
): Promise<readonly ChannelOverview[]> {
  const names =
    typeof selection === 'function' ? (await context.lister.names()).filter(selection) : [...new Set(selection)];
  const exists = await Promise.all(names.map((channel) => hasChannel(context, channel)));
  const wanted = names.filter((_, at) => exists[at]).toSorted();
  return await Promise.all(wanted.map((channel) => channelOverview(context, channel)));
}

/** It bypasses the cache of channel settings, because this process would restore every cached channel if deleted. */
export async function listChannels(context: RedisContext, isExact = false): Promise<readonly ListedChannel[]> {
  const { reads, keys, lister } = context;
  const describe = async (channel: string): Promise<readonly ListedChannel[]> => {
    const fields = await reads.command('hmget', [keys.config(channel), ...CONFIG_FIELDS]);
    const [partitions, , , work] = fields as readonly (string | null)[];
    return partitions === null ? [] : [{ channel, isWork: work === '1' }];
  };
  return (await Promise.all((await lister.names(isExact)).map(describe))).flat();
}

export async function hasChannel({ reads, keys }: RedisContext, channel: string): Promise<boolean> {
  return (await reads.command('exists', [keys.config(channel)])) === 1;
}

async function channelOverview(context: RedisContext, channel: string): Promise<ChannelOverview> {
  const { channels, keys, reads } = context;
  const { partitions, isWork } = await channels.find(channel);
  const stats = await Promise.all(
    Array.from({ length: partitions }, async (_, partition) => {
      const partitionKeys = keys.partition(channel, partition);
      return (await reads.run(
        PARTITION_STATS,
        [partitionKeys.log, partitionKeys.end, partitionKeys.due, leaseKey(partitionKeys, '')],
        [],
      )) as PartitionStats;
    }),
  );
  const lags = new Map<string, number>();
  const leasing = new Set<string>();
  for (const [, , , , , ...groups] of stats) {
    for (let at = 0; at < groups.length; at += 3) {
      const group = String(groups[at]);
      lags.set(group, (lags.get(group) ?? 0) + Number(groups[at + 1]));
      if (groups[at + 2] === 1) leasing.add(group);
    }
  }
  const stored = await storedStats(context, channel);
  const jobs = stored && totalStats(stored);
  const groups = [...lags].map(async ([group, lag]): Promise<GroupOverview> => {
    if (jobs && group === workersGroup(channel))
      return { group, lag: jobs.lag, members: jobs.workers, sharing: 'leases' };
    const members = await listMembers(context, channel, group);
    return { group, lag, members: members.length, sharing: leasing.has(group) ? 'leases' : 'partitions' };
  });
  const times = (at: 1 | 3): readonly number[] => stats.map((each) => Number(each[at])).filter((timeMs) => timeMs > 0);
  const dueTimes = [...times(3), ...(stored ?? []).flatMap(({ nextDueMs }) => nextDueMs || [])];
  return {
    channel,
    isWork,
    ends: stats.map(([, , , , end]) => end),
    messages: stats.reduce((sum, [messages]) => sum + messages, 0),
    lastMs: times(1).length === 0 ? undefined : Math.max(...times(1)),
    delayed: stats.reduce((sum, [, , delayed]) => sum + delayed, jobs?.counts.delayed ?? 0),
    nextMs: dueTimes.length === 0 ? undefined : Math.min(...dueTimes),
    groups: await Promise.all(groups),
  };
}

/** Messages, last write time, delayed messages, next due time, end offset, then each group's name, lag and 1 if it leases. */
type PartitionStats = readonly [number, string, number, string, number, ...(string | number)[]];
