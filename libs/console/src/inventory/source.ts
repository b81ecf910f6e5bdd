import type { Delivery } from '@trunkline/bus/engine';
import type { DelayedJobs } from '@trunkline/bus/internal';
import type { BrokerView, GroupView, PartitionView, TopicView } from '../cluster/api-types.js';
import type { ChannelRange } from '../scan/window-reader.js';

/** The brokers, topics and groups of an engine at one time. */
export interface ClusterState {
  readonly takenAtMs: number;
  readonly clusterId?: string | undefined;
  /** Empty unless it is a Kafka-protocol cluster. */
  readonly brokers: readonly BrokerView[];
  /** A topic that neither a group nor the queue and dead-letter statistics need may lack its offsets. */
  readonly topics: ReadonlyMap<string, TopicView>;
  readonly groups: ReadonlyMap<string, GroupView>;
  /** Why the groups could not be listed. */
  readonly groupsError?: string | undefined;
  /** By channel, if the engine delays messages itself. */
  readonly delayed?: ReadonlyMap<string, DelayedJobs>;
}

/** The sum of the end offsets of each topic at one time. A topic is left out if any of its offsets is unknown. */
export interface EndOffsets {
  readonly takenAtMs: number;
  readonly ends: ReadonlyMap<string, number>;
}

/** Reads the state and the stored messages of an engine. It never creates or changes anything. */
export interface Source {
  /** `needsOffsets` selects topics whose offsets are required although no group reads them. */
  state(needsOffsets: (topic: string) => boolean): Promise<ClusterState>;
  /** Adds the offsets to topics that lack them. */
  withOffsets(topics: readonly TopicView[]): Promise<readonly TopicView[]>;
  /** The end offsets of all topics in `state`. */
  endOffsets(state: ClusterState): Promise<EndOffsets>;
  /** Yields the committed messages of each partition in order. It ends early if `signal` is aborted. */
  read(ranges: readonly ChannelRange[], signal: AbortSignal): AsyncIterable<Delivery>;
}

/** The stored offsets of each partition of a topic. Empty if the topic does not exist. */
export function storedRanges(topic: TopicView | undefined): ChannelRange[] {
  if (topic === undefined) return [];
  return topic.partitions.flatMap(({ partition, start, end }) =>
    start === undefined || end === undefined ? [] : [{ channel: topic.name, partition, start, end }],
  );
}

/** For each partition of a topic, the offsets from a group's position on, and how many of them are unfinished. */
export function unfinishedRanges(
  topic: TopicView | undefined,
  group: GroupView | undefined,
): (ChannelRange & { readonly lag: number })[] {
  return storedRanges(topic).map((range) => {
    const known = group?.partitions.find((each) => each.topic === range.channel && each.partition === range.partition);
    if (known === undefined) return { ...range, lag: range.end - range.start };
    return { ...range, start: known.lag === 0 ? range.end : Math.max(range.start, known.position), lag: known.lag };
  });
}

/** Sums the end offsets by topic, as {@link EndOffsets} holds them. */
export function sumEnds(
  topics: Iterable<TopicView>,
  endOf: (topic: string, partition: PartitionView) => number | undefined,
): Map<string, number> {
  const totals = new Map<string, number>();
  for (const { name, partitions } of topics) {
    const ends = partitions.map((partition) => endOf(name, partition));
    if (ends.every((end) => end !== undefined)) totals.set(name, sum(ends));
  }
  return totals;
}

export function sizeOf(ranges: readonly ChannelRange[]): number {
  return sum(ranges.map(({ start, end }) => Math.max(0, end - start)));
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

/** Whether a Kafka-protocol cluster stores the channel. */
export function isOnBrokers({ topics }: ClusterState, channel: string): boolean {
  return topics.get(channel)?.partitions[0]?.replicas !== undefined;
}

export function isOffline({ leader }: PartitionView): boolean {
  return leader === null;
}

export function isUnderReplicated({ leader, replicas = [], isr = [] }: PartitionView): boolean {
  return leader !== null && isr.length < replicas.length;
}
