import {
  type BrokerState,
  type ChannelRange,
  type Delivery,
  type Inspector,
  type InspectorOptions,
  type NameFilter,
  type ServerState,
  type StateSelection,
  type TopicState,
  isSelected,
} from '@trunkline/bus/engine';
import {
  type Admin,
  type BrokerDescription,
  type KafkaClient,
  KafkaError,
  type TopicPartition,
  jobStoreTopics,
  partitionOffsets,
  readRecords,
} from '@trunkline/kafka-client';
import { baseOf, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { type PositionedGroup, readGroups, withLag } from './group-inspection.js';

/** A read of fewer offsets than this fetches little ahead, because most of a full response would be discarded. */
const SHORT_RANGE = 100;
const SHORT_FETCH_BYTES = 65_536;
const OFFSETS_TOPIC = '__consumer_offsets';

interface ProbedCluster extends Pick<ServerState, 'clusterId' | 'brokers'> {
  /** The brokers that the metadata lists as running, but that do not respond. */
  readonly silent: readonly number[];
  readonly described: readonly TopicState[];
}

/** The inspector of a Kafka-protocol cluster. The number of its requests does not depend on the number of topics. */
export class KafkaInspector implements Inspector {
  readonly admin: Admin;
  /** A broker that holds a request also holds the later ones on its connection, so pings have their own admin. */
  readonly #pings: Admin | undefined;

  constructor(
    private readonly client: KafkaClient,
    private readonly hasJobStore: boolean,
    private readonly options: InspectorOptions,
  ) {
    const { timeoutMs, pingTimeoutMs, signal } = options;
    this.admin = client.admin({ timeoutMs, requestTimeoutMs: timeoutMs, unknownTopicWaitMs: 0 });
    this.#pings = pingTimeoutMs === undefined ? undefined : client.admin({ timeoutMs: pingTimeoutMs });
    for (const admin of [this.admin, this.#pings]) signal.addEventListener('abort', () => void admin?.close());
  }

  async state(selection: StateSelection = {}): Promise<ServerState> {
    const { channels = () => true, groups: filter = () => true, offsets = () => true } = selection;
    const isListed = typeof filter === 'function';
    const isNeeded = (name: string): boolean => isSelected(channels, name) || (isListed && name === OFFSETS_TOPIC);
    const first = await this.#cluster(isNeeded);
    const { found, error } = await this.#groups(filter, first.silent);
    // The groups may have waited for a broker that had just died, and which the first read still lists as running.
    const isOutdated = error !== undefined && first.silent.length === 0;
    const { clusterId, brokers, described } = isOutdated ? await this.#cluster(isNeeded) : first;
    const selected = described.filter(({ name }) => isSelected(channels, name));
    // A queue that was moved into the job store may have left a group in the list, whose offsets no longer advance.
    const candidates = isListed && this.hasJobStore ? selected.map(({ name }) => name) : [];
    const stored = await jobStoreTopics(this.admin, candidates);
    const all = selected.map((topic) => (stored.has(topic.name) ? { ...topic, isWork: true } : topic));
    const groups = found.filter(({ name }) => !stored.has(queueOfWorkers(name) ?? ''));
    const names = new Set(groups.map(({ name }) => name));
    const committed = new Set(groups.flatMap(({ positions }) => positions.map(({ topic }) => topic)));
    const isRead = ({ name }: TopicState): boolean =>
      committed.has(name) || names.has(workersGroup(name)) || names.has(workersGroup(baseOf(name, 'high')));
    const [measured, ends] = await Promise.all([
      this.withOffsets(all.filter((topic) => isRead(topic) || offsets(topic.name))),
      // Unlike the readable end of a topic, a lag includes the records that wait after an open transaction.
      partitionOffsets(this.admin, onlinePartitions(all.filter(({ name }) => committed.has(name)))),
    ]);
    const topics = new Map([...all, ...measured].map((topic) => [topic.name, topic]));
    const missing = isListed && error === undefined ? whyGroupsAreMissing(described) : undefined;
    return {
      takenAtMs: this.options.clock.nowMs(),
      clusterId,
      brokers,
      topics,
      groups: new Map(groups.map((group) => [group.name, withLag(group, topics, ends)])),
      groupsError: error ?? missing,
      isGroupListPartial: missing !== undefined,
    };
  }

  async withOffsets(topics: readonly TopicState[]): Promise<readonly TopicState[]> {
    const wanted = onlinePartitions(
      topics.filter(({ partitions }) => partitions.every(({ end }) => end === undefined)),
    );
    const [starts, ends] = await Promise.all([
      partitionOffsets(this.admin, wanted, 'earliest'),
      partitionOffsets(this.admin, wanted, 'latest', 'read_committed'),
    ]);
    return topics.map((topic) => {
      const partitions = topic.partitions.map((each) => {
        const name = `${topic.name}/${each.partition}`;
        return ends.has(name) ? { ...each, start: starts.get(name), end: ends.get(name) } : each;
      });
      return { ...topic, partitions };
    });
  }

  async endOffsets({ topics }: ServerState): Promise<Pick<ServerState, 'takenAtMs' | 'topics'>> {
    const takenAtMs = this.options.clock.nowMs();
    const ends = await partitionOffsets(this.admin, onlinePartitions([...topics.values()]), 'latest', 'read_committed');
    const current = topics.entries().map(([name, topic]) => {
      const partitions = topic.partitions.map((each) => ({ ...each, end: ends.get(`${name}/${each.partition}`) }));
      return [name, { ...topic, partitions }] as const;
    });
    return { takenAtMs, topics: new Map(current) };
  }

  async *read(ranges: readonly ChannelRange[], signal: AbortSignal): AsyncGenerator<Delivery, void, undefined> {
    const byPartition = (field: 'start' | 'end'): Map<string, number> =>
      new Map(ranges.map((range) => [`${range.channel}/${range.partition}`, range[field]]));
    const records = readRecords(
      this.client,
      ranges.map(({ channel: topic, partition }) => ({ topic, partition })),
      {
        startOffsets: byPartition('start'),
        ends: byPartition('end'),
        idleTimeoutMs: this.options.timeoutMs,
        signal,
        committedOnly: true,
        ...(ranges.every(({ start, end }) => end - start < SHORT_RANGE) && { partitionMaxBytes: SHORT_FETCH_BYTES }),
      },
    );
    for await (const { topic: channel, partition, offset, key, value, headersByName: headers, timestampMs } of records)
      yield { channel, partition, offset, key, value, headers, timestampMs, attempt: 1 };
  }

  /** Without a quorum, the metadata keeps listing dead brokers as leaders and in sync. Only a ping shows otherwise. */
  async #cluster(isNeeded: (topic: string) => boolean): Promise<ProbedCluster> {
    const { clusterId, brokers } = await this.admin.cluster.describe();
    const nodeIds = brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
    const pings = await Promise.allSettled(
      nodeIds.map(async (viaNodeId) => await this.#pings?.cluster.describeFeatures({ viaNodeId })),
    );
    const silent = nodeIds.filter((_, at) => pings[at]!.status === 'rejected');
    const described = await this.#topics(isNeeded, silent);
    return { clusterId, silent, brokers: brokersOf(brokers, silent, described), described };
  }

  /** The `silent` brokers neither lead a partition nor count as in sync. */
  async #topics(isNeeded: (topic: string) => boolean, silent: readonly number[]): Promise<TopicState[]> {
    const isUp = (nodeId: number | null): boolean => nodeId !== null && !silent.includes(nodeId);
    const names = (await this.admin.topics.list({ includeInternal: true })).map(({ name }) => name).filter(isNeeded);
    if (names.length === 0) return [];
    return [...(await this.admin.topics.describe(names))].flatMap(([name, { value, error }]) => {
      if (error?.is('UNKNOWN_TOPIC_OR_PARTITION') === true) return []; // It was deleted after the listing.
      if (value === undefined) throw error;
      const partitions = value.partitions.map(({ partition, leader = null, replicas, isr }) => {
        return { partition, leader: isUp(leader) ? leader : null, replicas, isr: isr.filter(isUp) };
      });
      return [{ name, isInternal: value.isInternal, partitions }];
    });
  }

  /** Listing groups needs every broker. A failure is returned, because the brokers and replicas then matter most. */
  async #groups(filter: NameFilter, silent: readonly number[]): Promise<{ found: PositionedGroup[]; error?: string }> {
    if (silent.length > 0) return { found: [], error: `no response from broker ${silent.join(', ')}` };
    try {
      return { found: await readGroups(this.admin, filter) };
    } catch (reason) {
      return { found: [], error: KafkaError.from(reason, 'UNREACHABLE').message };
    }
  }
}

/** Each broker lists the groups that it coordinates, so the list lacks those of an offline partition. */
function whyGroupsAreMissing(topics: readonly TopicState[]): string | undefined {
  const offline = topics.find(({ name }) => name === OFFSETS_TOPIC)?.partitions.find(({ leader }) => leader === null);
  return offline && `${OFFSETS_TOPIC}/${offline.partition} is offline`;
}

/** A request for a partition without a leader would be retried until the timeout. */
function onlinePartitions(topics: readonly TopicState[]): TopicPartition[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ leader }) => leader !== null).map(({ partition }) => ({ topic, partition })),
  );
}

/** Includes the brokers that are down, which may be known only from the replicas that they hold. */
function brokersOf(
  listed: readonly BrokerDescription[],
  silent: readonly number[],
  topics: readonly TopicState[],
): BrokerState[] {
  const counts = new Map(listed.map(({ nodeId }) => [nodeId, { leaders: 0, replicas: 0 }]));
  for (const { leader, replicas = [] } of topics.flatMap(({ partitions }) => partitions)) {
    for (const nodeId of replicas) {
      const count = counts.get(nodeId) ?? { leaders: 0, replicas: 0 };
      counts.set(nodeId, { leaders: count.leaders + Number(leader === nodeId), replicas: count.replicas + 1 });
    }
  }
  const brokers = [...counts].map(([nodeId, count]) => {
    const broker = listed.find((each) => each.nodeId === nodeId && !silent.includes(nodeId));
    return { nodeId, ...count, ...(broker && { address: `${broker.host}:${broker.port}`, rack: broker.rack }) };
  });
  return brokers.sort((a, b) => a.nodeId - b.nodeId);
}
