import {
  type ChannelRange,
  type GroupState,
  type Inspector,
  type ServerState,
  sharedChannels,
} from '@trunkline/bus/engine';
import { GroupControls, Timestamps, earliest } from '@trunkline/bus/internal';
import { baseOf, respondersGroup } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';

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
    private readonly inspector: Inspector,
  ) {
    this.#controls = new GroupControls(inspector, sharedChannels(context.sharedTopicPrefix).pauses.channel);
  }

  async compute(
    state: ServerState,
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
      const timeOf = await (this.#lookups[nth] ??= new Timestamps(this.inspector)).load(own, signal);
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
function unfinished({ topics }: ServerState, { name, memberCount, partitions }: GroupState): GroupRange[] {
  if (memberCount === 0) return [];
  return partitions.flatMap(({ topic, partition, position, lag = 0 }) => {
    const { start, end } = topics.get(topic)?.partitions[partition] ?? {};
    if (lag === 0 || start === undefined || end === undefined) return [];
    return { channel: topic, partition, start: Math.max(start, position), end, group: name };
  });
}
