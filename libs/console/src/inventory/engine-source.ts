import { type BusEngine, type Delivery, type InspectedChannel, readHistory } from '@trunkline/bus/engine';
import { type DelayedJobs, busTopics } from '@trunkline/bus/internal';
import type { Clock } from '@trunkline/kernel';
import type { GroupView, TopicView } from '../cluster/api-types.js';
import { HttpError } from '../core/route.js';
import type { ChannelRange } from '../scan/window-reader.js';
import { type ClusterState, type EndOffsets, type Source, sum, sumEnds } from './source.js';

/** The source for engines without brokers, such as Redis and the memory engine. */
export class EngineSource implements Source {
  constructor(private readonly context: { readonly engine: BusEngine; readonly clock: Clock }) {}

  async state(): Promise<ClusterState> {
    const { engine, clock } = this.context;
    if (engine.capabilities.admin.inspect === undefined) {
      throw new HttpError(501, `the ${engine.name} engine cannot list its channels and groups`);
    }
    const channels = await engine.capabilities.admin.inspect();
    const groups = groupsOf(channels);
    const internal = busTopics(
      channels.map(({ channel }) => channel),
      [...groups.keys()],
    );
    const topics = new Map<string, TopicView>();
    const delayed = new Map<string, DelayedJobs>();
    for (const { channel: name, isWork, partitions: bounds, delayed: own } of channels) {
      const partitions = bounds.map((each, partition) => ({ partition, ...each }));
      topics.set(name, { name, isInternal: internal.has(name), isWork, partitions });
      if (own !== undefined) delayed.set(name, own);
    }
    return {
      takenAtMs: clock.nowMs(),
      brokers: [],
      topics,
      groups,
      ...(engine.capabilities.nativeDelay && { delayed }),
    };
  }

  async withOffsets(topics: readonly TopicView[]): Promise<readonly TopicView[]> {
    return topics;
  }

  async endOffsets({ takenAtMs, topics }: ClusterState): Promise<EndOffsets> {
    return { takenAtMs, ends: sumEnds(topics.values(), (_, { end }) => end) };
  }

  async *read(ranges: readonly ChannelRange[], signal: AbortSignal): AsyncGenerator<Delivery, void, undefined> {
    for (const { channel, partition, start, end } of ranges) {
      if (start >= end || signal.aborted) continue;
      yield* readHistory(
        this.context,
        channel,
        { partition, since: { offset: start }, until: { offset: end } },
        signal,
      );
    }
  }
}

/** A group can read several channels, as the workers of a queue with priorities do. */
function groupsOf(channels: readonly InspectedChannel[]): Map<string, GroupView> {
  const groups = new Map<string, GroupView>();
  for (const { channel: topic, partitions: bounds, groups: readers } of channels) {
    for (const { group: name, members, sharing, partitions: own } of readers) {
      const known = groups.get(name);
      const added = own.map((each) => ({ topic, ...each, end: bounds[each.partition]?.end ?? each.position }));
      const partitions = [...(known?.partitions ?? []), ...added];
      const memberCount = Math.max(members, known?.memberCount ?? 0);
      const state = memberCount > 0 ? 'Stable' : 'Empty';
      const lag = sum(partitions.map((each) => each.lag));
      groups.set(name, { name, type: sharing, state, memberCount, lag, partitions });
    }
  }
  return groups;
}
