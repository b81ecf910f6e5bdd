import type { Redis } from 'ioredis';
import { ioredis } from './ioredis.js';
import { asTrunklineError } from './errors.js';
import { leaseKey } from './keys.js';
import type { RedisParts } from './parts.js';
import { HOLDS, MEMBERS } from './scripts.js';

/** What a channel holds now, for people and their tools. */
export interface ChannelOverview {
  readonly channel: string;
  /** Its messages are jobs. */
  readonly isWork: boolean;
  /** The offset of the next message of each partition. */
  readonly ends: readonly number[];
  /** Messages that are there, read or not; delayed ones do not count. */
  readonly messages: number;
  /** When the last one came, ms since 1970; undefined: never, or that is forgotten. */
  readonly lastMs: number | undefined;
  /** Messages that are due later. */
  readonly delayed: number;
  /** When the first of them is, ms since 1970. */
  readonly nextMs: number | undefined;
  readonly groups: readonly GroupOverview[];
}

/** A group that reads a channel, or has. */
export interface GroupOverview {
  readonly group: string;
  /** Messages that it has not acknowledged. */
  readonly lag: number;
  /** Who reads in it now, in all processes. */
  readonly members: number;
}

/** Keys that Redis looks at in one step. */
const SCANNED = 1_000;
/** Who only looks is no member. */
const NOBODY = '';

/** The channels that there are and that `isWanted` names, by name. Looks at every key of the server once, a thousand at a time. */
export async function overviewOf(
  parts: RedisParts,
  isWanted: (channel: string) => boolean,
): Promise<readonly ChannelOverview[]> {
  const { client } = parts.reads;
  const nodes = client instanceof ioredis().Cluster ? client.nodes('master') : [client];
  const found = await Promise.all(nodes.map((node) => channelsAt(node, parts)));
  const wanted = [...new Set(found.flat())].filter(isWanted).toSorted();
  return await Promise.all(wanted.map((channel) => channelOverview(parts, channel)));
}

async function channelsAt(node: Redis, { keys, settings }: RedisParts): Promise<readonly string[]> {
  const [before, after] = keys.about('*').split('*') as [string, string];
  const channels: string[] = [];
  let cursor = '0';
  do {
    const [next, names] = await node
      .scan(cursor, 'MATCH', keys.about('*'), 'COUNT', SCANNED)
      .catch((reason: unknown) => {
        throw asTrunklineError(reason, settings.where);
      });
    channels.push(...names.map((name) => name.slice(before.length, -after.length)));
    cursor = next;
  } while (cursor !== '0');
  return channels;
}

async function channelOverview({ channels, keys, reads }: RedisParts, channel: string): Promise<ChannelOverview> {
  const { partitions, isWork } = await channels.find(channel);
  const holds = await Promise.all(
    Array.from({ length: partitions }, async (_, partition) => {
      const own = keys.partition(channel, partition);
      return (await reads.run(HOLDS, [own.log, own.end, own.due, leaseKey(own, '')], [])) as Holds;
    }),
  );
  const lags = new Map<string, number>();
  for (const [, , , , , ...groups] of holds) {
    for (let at = 0; at < groups.length; at += 2) {
      const group = String(groups[at]);
      lags.set(group, (lags.get(group) ?? 0) + Number(groups[at + 1]));
    }
  }
  const groups = [...lags].map(async ([group, lag]) => {
    const members = (await reads.run(MEMBERS, [keys.members(channel, group)], [NOBODY, 0])) as readonly string[];
    return { group, lag, members: members.length };
  });
  const times = (at: 1 | 3): readonly number[] => holds.map((each) => Number(each[at])).filter((timeMs) => timeMs > 0);
  return {
    channel,
    isWork,
    ends: holds.map(([, , , , end]) => end),
    messages: holds.reduce((sum, [messages]) => sum + messages, 0),
    lastMs: times(1).length === 0 ? undefined : Math.max(...times(1)),
    delayed: holds.reduce((sum, [, , delayed]) => sum + delayed, 0),
    nextMs: times(3).length === 0 ? undefined : Math.min(...times(3)),
    groups: await Promise.all(groups),
  };
}

/** As the script answers: messages, last time, delayed, next time, end, and groups with their lags in turn. */
type Holds = readonly [number, string, number, string, number, ...(string | number)[]];
