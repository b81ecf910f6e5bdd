import type { ListedChannel, NameFilter } from '@trunkline/bus/engine';
import type { RedisContext } from './context.js';
import { inspectChannels } from './inspection.js';
import { CONFIG_FIELDS } from './scripts.js';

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
export async function overviewOf(context: RedisContext, selection: NameFilter): Promise<readonly ChannelOverview[]> {
  const channels = (await inspectChannels(context, selection, () => true)).sort((a, b) =>
    a.channel < b.channel ? -1 : 1,
  );
  return channels.map(({ channel, isWork, partitions, messages, lastAtMs, delayed, groups }) => ({
    channel,
    isWork,
    ends: partitions.map(({ end }) => end),
    messages,
    lastMs: lastAtMs,
    delayed: delayed.count,
    nextMs: delayed.nextMs,
    groups: groups.map(({ group, members, sharing, partitions: own }) => {
      return { group, lag: own.reduce((sum, { lag }) => sum + lag, 0), members, sharing };
    }),
  }));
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
