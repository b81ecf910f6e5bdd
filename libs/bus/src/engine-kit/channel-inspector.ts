import type { Clock } from '@trunkline/kernel';
import type { BusEngine, Delivery } from '../core/engine.js';
import type {
  ChannelRange,
  DelayedJobs,
  GroupState,
  Inspector,
  NameFilter,
  ServerState,
  StateSelection,
  TopicState,
} from '../core/port/inspection.js';
import { readHistory } from './read-history.js';

/** A channel of an engine that stores each group with the channel that it reads. */
export interface InspectedChannel extends Pick<TopicState, 'lastAtMs'> {
  readonly channel: string;
  readonly isWork: boolean;
  readonly partitions: readonly { readonly start: number; readonly end: number }[];
  /** The messages that are not due yet, on an engine with `nativeDelay`. */
  readonly delayed?: DelayedJobs;
  readonly groups: readonly InspectedGroup[];
}

export interface InspectedGroup {
  readonly group: string;
  readonly members: number;
  readonly sharing: 'leases' | 'partitions';
  readonly partitions: readonly { readonly partition: number; readonly position: number; readonly lag: number }[];
}

/** The inspector of an engine without brokers, such as Redis. Such a server responds in full or not at all. */
export class ChannelInspector implements Inspector {
  constructor(
    private readonly context: { readonly engine: BusEngine; readonly clock: Clock },
    private readonly inspect: (channels: NameFilter) => Promise<readonly InspectedChannel[]>,
  ) {}

  async state({ channels: selected = () => true, groups = () => true }: StateSelection = {}): Promise<ServerState> {
    const channels = (await this.inspect(selected)).toSorted((a, b) => (a.channel < b.channel ? -1 : 1));
    const topics = new Map<string, TopicState>();
    const delayed = new Map<string, DelayedJobs>();
    for (const { channel: name, isWork, lastAtMs, partitions: bounds, delayed: own } of channels) {
      const partitions = bounds.map((each, partition) => ({ partition, ...each }));
      topics.set(name, { name, isInternal: false, isWork, lastAtMs, partitions });
      if (own !== undefined) delayed.set(name, own);
    }
    return {
      takenAtMs: this.context.clock.nowMs(),
      brokers: [],
      topics,
      groups: groupsOf(channels, groups),
      ...(this.context.engine.capabilities.nativeDelay && { delayed }),
    };
  }

  async withOffsets(topics: readonly TopicState[]): Promise<readonly TopicState[]> {
    return topics;
  }

  async endOffsets(state: ServerState): Promise<ServerState> {
    return state;
  }

  async *read(ranges: readonly ChannelRange[], signal: AbortSignal): AsyncGenerator<Delivery, void, undefined> {
    for (const { channel, partition, start, end } of ranges) {
      if (start >= end || signal.aborted) continue;
      const range = { partition, since: { offset: start }, until: { offset: end } };
      yield* readHistory(this.context, channel, range, signal);
    }
  }
}

export function isSelected(filter: NameFilter, name: string): boolean {
  return typeof filter === 'function' ? filter(name) : filter.includes(name);
}

/** A group can read several channels, as the workers of a queue with priorities do. */
function groupsOf(channels: readonly InspectedChannel[], filter: NameFilter): Map<string, GroupState> {
  const groups = new Map<string, GroupState>();
  for (const { channel: topic, partitions: bounds, groups: readers } of channels) {
    for (const { group: name, members, sharing, partitions: own } of readers) {
      if (!isSelected(filter, name)) continue;
      const known = groups.get(name);
      const added = own.map((each) => ({ topic, ...each, end: bounds[each.partition]?.end ?? each.position }));
      const partitions = [...(known?.partitions ?? []), ...added];
      const memberCount = Math.max(members, known?.memberCount ?? 0);
      const state = memberCount > 0 ? 'Stable' : 'Empty';
      const lag = own.reduce((total, each) => total + each.lag, known?.lag ?? 0);
      groups.set(name, { name, type: sharing, state, memberCount, lag, partitions });
    }
  }
  return groups;
}
