import {
  COUNTED_DELAYS_MAX,
  type DelayedJobs,
  type DelayedMessage,
  countDelayed,
  delayedMessage,
} from '@trunkline/bus/internal';
import { channelFor, forwardersGroup, isDelayLog } from '@trunkline/kernel';
import { messageBytes } from '../payloads/bytes-view.js';
import type { ChannelRange } from '../scan/window-reader.js';
import { type ClusterState, type Source, sizeOf, unfinishedRanges } from './source.js';

const BYTES_PER_CALL = 33_554_432;

/** The pending records of one partition of a delay log, read up to the exclusive offset `end`. */
interface Tier {
  readonly end: number;
  readonly messages: (DelayedMessage & { readonly offset: number })[];
}

/** Counts the jobs in the delay logs of an engine without native delays. Each record is read once. */
export class DelayedJobCounter {
  #tiers = new Map<string, Tier>();

  constructor(
    private readonly source: Source,
    private readonly sharedLog: string,
  ) {}

  /** Resolves with a function that gives the delayed jobs of a channel, or undefined if there are too many to count. */
  async count(state: ClusterState, signal: AbortSignal): Promise<(channel: string) => DelayedJobs | undefined> {
    const { delayed: native } = state;
    if (native !== undefined) return (channel) => native.get(channel) ?? NONE;
    const logs = [...state.topics.values()]
      .filter(({ name }) => isDelayLog(name))
      .map((topic) => {
        const group = state.groups.get(forwardersGroup(topic.name));
        return {
          name: topic.name,
          hasForwarders: (group?.memberCount ?? 0) > 0,
          ranges: unfinishedRanges(topic, group),
        };
      })
      .sort((a, b) => sizeOf(a.ranges) - sizeOf(b.ranges));
    let budget = COUNTED_DELAYS_MAX; // For all logs together, because their records stay in memory.
    const counted = logs.filter(({ ranges }) => (budget -= sizeOf(ranges)) >= 0);
    const pending = counted.flatMap(({ ranges }) => ranges);
    const tiers = await this.#advance(pending, signal);
    if (tiers === undefined) return () => undefined;
    const read = counted.map(({ ranges, hasForwarders }) => ({
      hasForwarders,
      messages: ranges.flatMap((range) => tiers.get(idOf(range))?.messages ?? []),
    }));
    const totals = countDelayed(read, state.takenAtMs);
    const skipped = new Set(logs.slice(counted.length).map(({ name }) => name));
    return (channel) =>
      skipped.has(this.sharedLog) || skipped.has(channelFor(channel, 'delays'))
        ? undefined
        : (totals.get(channel) ?? NONE);
  }

  /** Reads the new records. Resolves with undefined if they exceed the budget; the next call continues. */
  async #advance(ranges: readonly ChannelRange[], signal: AbortSignal): Promise<ReadonlyMap<string, Tier> | undefined> {
    const tiers = new Map<string, { end: number; messages: Tier['messages'] }>();
    const unread = ranges.map((range) => {
      const known = this.#tiers.get(idOf(range));
      const kept = known !== undefined && known.end <= range.end ? known : undefined; // Else the log was created again.
      const end = Math.max(range.start, kept?.end ?? 0);
      tiers.set(idOf(range), { end, messages: kept?.messages.filter(({ offset }) => offset >= range.start) ?? [] });
      return { ...range, start: end };
    });
    let bytes = 0;
    for await (const record of this.source.read(unread, signal)) {
      const tier = tiers.get(idOf(record))!;
      const message = delayedMessage(record.headers);
      if (message !== undefined) tier.messages.push({ ...message, offset: record.offset });
      tier.end = record.offset + 1;
      bytes += messageBytes(record);
      if (bytes > BYTES_PER_CALL) break;
    }
    this.#tiers = tiers;
    return bytes > BYTES_PER_CALL ? undefined : tiers;
  }
}

const NONE: DelayedJobs = { count: 0, nextMs: undefined };

function idOf({ channel, partition }: Pick<ChannelRange, 'channel' | 'partition'>): string {
  return `${channel}/${partition}`;
}
