import { sharedChannels } from '@trunkline/bus/engine';
import { baseOf, respondersGroup } from '@trunkline/kernel';
import type { GroupView } from '../cluster/api-types.js';
import type { ConsoleContext } from '../core/context.js';
import type { ChannelRange } from '../scan/window-reader.js';
import { GroupControls } from './group-controls.js';
import { earliest } from './queue-statistics.js';
import { type ClusterState, type Source, storedRanges } from './source.js';
import { Timestamps } from './timestamps.js';

export interface SubscriberState {
  readonly pausedGroups: ReadonlySet<string>;
  /** By group and topic: when the oldest unfinished message was written. Only groups with members and a lag are listed. */
  readonly oldestAtMs: ReadonlyMap<string, ReadonlyMap<string, number | undefined>>;
}

/**
 * Measures the age of each subscriber group's oldest unfinished message. A group without lag needs no request to the
 * server.
 */
export class SubscriberStatistics {
  readonly #controls: GroupControls;
  /**
   * Readers of message timestamps. Each reads only one offset per partition, so if several groups lag in the same
   * partition, the first group uses the first reader, the second group the second, and so on.
   */
  readonly #lookups: Timestamps[] = [];

  constructor(
    private readonly context: Pick<ConsoleContext, 'sharedTopicPrefix' | 'signal'>,
    private readonly source: Source,
  ) {
    this.#controls = new GroupControls(source, sharedChannels(context.sharedTopicPrefix).pauses.channel);
  }

  async compute(
    state: ClusterState,
    queues: ReadonlySet<string>,
    announced: ReadonlySet<string | undefined>,
  ): Promise<SubscriberState> {
    const { signal } = this.context;
    // A shared cluster also has the groups of other clients, whose topics the console may not be allowed to read.
    const isSubscriber = ({ channel, group }: GroupRange): boolean =>
      state.topics.get(channel)?.isInternal === false &&
      !queues.has(baseOf(channel, 'high')) &&
      (announced.has(group) || (group.startsWith(`${channel}.`) && group !== respondersGroup(channel)));
    const ranges = [...state.groups.values()].flatMap((group) => unfinished(state, group)).filter(isSubscriber);
    const partitions = [...Map.groupBy(ranges, ({ channel, partition }) => `${channel}/${partition}`).values()];
    const times = new Map<GroupRange, number | undefined>();
    const load = async (_: unknown, nth: number): Promise<void> => {
      const own = partitions.flatMap((groups) => groups[nth] ?? []);
      const timeOf = await (this.#lookups[nth] ??= new Timestamps(this.source)).load(own, signal);
      for (const range of own) times.set(range, timeOf(range));
    };
    const length = partitions.reduce((most, groups) => Math.max(most, groups.length), 0);
    const [{ paused }] = await Promise.all([this.#controls.load(state, signal), ...Array.from({ length }, load)]);
    const oldestAtMs = new Map<string, Map<string, number | undefined>>();
    for (const [{ group, channel }, atMs] of times) {
      const topics = oldestAtMs.get(group) ?? new Map<string, number | undefined>();
      oldestAtMs.set(group, topics.set(channel, earliest([topics.get(channel), atMs])));
    }
    return { pausedGroups: paused, oldestAtMs };
  }
}

type GroupRange = ChannelRange & { readonly group: string };

/** The stored offsets that a group with members has yet to finish. */
function unfinished({ topics }: ClusterState, { name, memberCount, partitions }: GroupView): GroupRange[] {
  if (memberCount === 0) return [];
  return partitions.flatMap(({ topic, partition, position, lag }) => {
    const stored = lag > 0 && storedRanges(topics.get(topic)).find((range) => range.partition === partition);
    return stored ? { ...stored, start: Math.max(stored.start, position), group: name } : [];
  });
}
