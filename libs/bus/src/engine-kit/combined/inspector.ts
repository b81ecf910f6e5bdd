import { channelFor } from '@trunkline/kernel';
import type { Delivery, EngineCombination, EngineRole } from '../../core/engine.js';
import type { ChannelRange, Inspector, ServerState, StateSelection, TopicState } from '../../core/port/inspection.js';

const ROLES: readonly EngineRole[] = ['topics', 'rest'];

/** Shows the two servers of a combined engine as one. A channel that both have is shown where the bus uses it. */
export class CombinedInspector implements Inspector {
  /** The server of each channel in the latest state. */
  #roles: ReadonlyMap<string, EngineRole> = new Map();

  constructor(
    private readonly servers: Readonly<Record<EngineRole, Inspector>>,
    private readonly combination: Pick<EngineCombination, 'locate'>,
  ) {}

  async state(selection?: StateSelection): Promise<ServerState> {
    const { servers } = this;
    const [first, second] = await Promise.all([servers.topics.state(selection), servers.rest.state(selection)]);
    const roles = new Map<string, EngineRole>([...first.topics.keys()].map((name) => [name, 'topics']));
    // Only these names are ambiguous. A shared cluster may have thousands of others.
    const ambiguous = [...second.topics.keys()]
      .flatMap((name) => [name, channelFor(name, 'high')])
      .filter((name) => roles.has(name));
    for (const name of second.topics.keys()) roles.set(name, 'rest');
    await Promise.all(ambiguous.map(async (name) => roles.set(name, await this.combination.locate(name))));
    this.#roles = roles;
    const [topics, rest] = [this.#own('topics', first), this.#own('rest', second)];
    return {
      takenAtMs: rest.takenAtMs,
      clusterId: topics.clusterId,
      brokers: topics.brokers,
      topics: new Map([...topics.topics, ...rest.topics]),
      groups: new Map([...topics.groups, ...rest.groups]),
      groupsError: topics.groupsError ?? rest.groupsError,
      isGroupListPartial: (topics.groupsError === undefined ? rest : topics).isGroupListPartial,
      ...(rest.delayed && { delayed: rest.delayed }),
    };
  }

  async withOffsets(topics: readonly TopicState[]): Promise<readonly TopicState[]> {
    const parts = ROLES.map((role) =>
      this.servers[role].withOffsets(topics.filter(({ name }) => this.#roles.get(name) === role)),
    );
    const measured = new Map((await Promise.all(parts)).flat().map((topic) => [topic.name, topic]));
    return topics.map((topic) => measured.get(topic.name) ?? topic);
  }

  async endOffsets(state: ServerState): Promise<Pick<ServerState, 'takenAtMs' | 'topics'>> {
    const [topics, rest] = await Promise.all([
      this.servers.topics.endOffsets(this.#own('topics', state)),
      // Its offsets in `state` may be older than those that the brokers report now, which would distort the rates.
      this.servers.rest
        .state({ groups: [], offsets: () => false })
        .then((now) => this.servers.rest.endOffsets(this.#own('rest', now))),
    ]);
    return { takenAtMs: topics.takenAtMs, topics: new Map([...topics.topics, ...rest.topics]) };
  }

  async *read(ranges: readonly ChannelRange[], signal: AbortSignal): AsyncGenerator<Delivery, void, undefined> {
    const located = await Promise.all(
      ranges.map(async ({ channel }) => this.#roles.get(channel) ?? (await this.combination.locate(channel))),
    );
    for (const role of ROLES) {
      const own = ranges.filter((_, at) => located[at] === role);
      if (own.length > 0) yield* this.servers[role].read(own, signal);
    }
  }

  /** Leaves out the channels that the bus uses on the other server, and the groups that read only those. */
  #own(role: EngineRole, state: ServerState): ServerState {
    const topics = new Map([...state.topics].filter(([name]) => this.#roles.get(name) === role));
    const groups = [...state.groups].filter(
      ([, { partitions }]) => partitions.length === 0 || partitions.some(({ topic }) => topics.has(topic)),
    );
    return { ...state, topics, groups: new Map(groups) };
  }
}
