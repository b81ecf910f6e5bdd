import { TrunklineError } from '../../core/errors/error.js';
import type { ChannelRange, GroupState, TopicState } from '../../core/port/inspection.js';

/** A range from a group's position on. `lag` is the number of its unfinished messages. */
export type UnfinishedRange = ChannelRange & { readonly lag: number };

/** The stored offsets of each partition. Empty if the topic does not exist, and undefined if any offset is unknown. */
export function storedRanges(topic: TopicState | undefined): ChannelRange[] | undefined {
  if (topic === undefined) return [];
  const ranges = topic.partitions.flatMap(({ partition, start, end }) =>
    start === undefined || end === undefined ? [] : [{ channel: topic.name, partition, start, end }],
  );
  return ranges.length === topic.partitions.length ? ranges : undefined;
}

/** What a group has yet to finish in each partition of a topic. Undefined if that is unknown for any. */
export function unfinishedRanges(
  topic: TopicState | undefined,
  group: GroupState | undefined,
): UnfinishedRange[] | undefined {
  if (group !== undefined && group.lag === undefined) return undefined;
  return storedRanges(topic)?.map((range) => {
    const known = group?.partitions.find((each) => each.topic === range.channel && each.partition === range.partition);
    if (known?.lag === undefined) return { ...range, lag: range.end - range.start };
    return { ...range, start: known.lag === 0 ? range.end : Math.max(range.start, known.position), lag: known.lag };
  });
}

/** The error for a channel whose offsets a tool needs, but could not read. */
export function offsetsUnknown(channel: string): TrunklineError {
  return new TrunklineError('ENGINE_UNAVAILABLE', `${channel} has a partition that is offline or does not respond`);
}

export function sizeOf(ranges: readonly ChannelRange[]): number {
  return ranges.reduce((total, { start, end }) => total + Math.max(0, end - start), 0);
}

/** The last `count` offsets of each range. */
export function tailsOf(ranges: readonly ChannelRange[], count: number): ChannelRange[] {
  return ranges.map((range) => ({ ...range, start: Math.max(range.start, range.end - count) }));
}
