import type { Delivery } from '@trunkline/bus/engine';
import { busTopics } from '@trunkline/bus/internal';
import {
  type Admin,
  type BrokerDescription,
  type KafkaClient,
  KafkaError,
  type TopicPartition,
  groupMembers,
  jobStoreTopics,
  partitionOffsets,
  readRecords,
} from '@trunkline/kafka-client';
import { type PartitionProgress, countUnfinished, groupProgress, withUnreadPartitions } from '@trunkline/engine-kafka';
import { type Clock, workersGroup } from '@trunkline/kernel';
import type { BrokerView, GroupView, PartitionView, TopicView } from '../cluster/api-types.js';
import type { ChannelRange } from '../scan/window-reader.js';
import { BrokerProbes } from './broker-probes.js';
import { type ClusterState, type EndOffsets, type Source, isOffline, sum, sumEnds } from './source.js';

const TIMEOUT_MS = 8_000;
/** A read of fewer offsets than this fetches little ahead, because most of a full response would be discarded. */
const SHORT_RANGE = 100;
const SHORT_FETCH_BYTES = 65_536;

/** A group before the end offsets are known. */
interface PositionedGroup extends Omit<GroupView, 'lag' | 'partitions'> {
  readonly positions: readonly PartitionProgress[];
}

interface ProbedCluster extends Pick<ClusterState, 'clusterId'> {
  readonly live: readonly BrokerDescription[];
  /** The brokers that the metadata lists as running, but that do not respond. */
  readonly silent: readonly number[];
  readonly described: readonly TopicView[];
}

/** The source for Kafka-protocol clusters. The number of its requests does not depend on the number of topics. */
export class KafkaSource implements Source {
  readonly admin: Admin;
  readonly probes: BrokerProbes;

  constructor(
    private readonly client: KafkaClient,
    private readonly clock: Clock,
    private readonly hasJobStore: () => boolean,
  ) {
    this.admin = client.admin({ timeoutMs: TIMEOUT_MS, requestTimeoutMs: TIMEOUT_MS, unknownTopicWaitMs: 0 });
    this.probes = new BrokerProbes(client);
  }

  async state(needsOffsets: (topic: string) => boolean): Promise<ClusterState> {
    const first = await this.#cluster();
    // Listing groups needs every broker. The brokers and replicas matter most when one of them is down.
    const { groups: listed, groupsError } =
      first.silent.length > 0
        ? { groups: [], groupsError: `no response from broker ${first.silent.join(', ')}` }
        : await this.#groups().then(
            (found) => ({ groups: found, groupsError: undefined }),
            (reason: unknown) => ({ groups: [], groupsError: KafkaError.from(reason, 'UNREACHABLE').message }),
          );
    // The groups may have waited for a broker that had just died, and which the first read still lists as running.
    const isOutdated = groupsError !== undefined && first.silent.length === 0;
    const { clusterId, live, silent, described } = isOutdated ? await this.#cluster() : first;
    // A queue that was moved into the job store may have left a group, whose offsets no longer advance.
    const replaced = new Set(described.filter(({ isWork }) => isWork).map(({ name }) => workersGroup(name)));
    const groups = listed.filter(({ name }) => !replaced.has(name));
    const internal = busTopics(
      described.map(({ name }) => name),
      groups.map(({ name }) => name),
    );
    const all = described.map((topic) => (internal.has(topic.name) ? { ...topic, isInternal: true } : topic));
    const read = new Set(groups.flatMap(({ positions }) => positions.map(({ topic }) => topic)));
    const [measured, ends] = await Promise.all([
      this.withOffsets(all.filter(({ name }) => read.has(name) || needsOffsets(name))),
      // Unlike the readable end of a topic, a lag includes the records that wait after an open transaction.
      partitionOffsets(this.admin, onlinePartitions(all.filter(({ name }) => read.has(name)))),
    ]);
    const topics = new Map([...all, ...measured].map((topic) => [topic.name, topic]));
    return {
      takenAtMs: this.clock.nowMs(),
      clusterId,
      brokers: brokersOf(live, silent, all),
      topics,
      groups: new Map(groups.map((group) => [group.name, withLag(group, topics, ends)])),
      groupsError,
    };
  }

  async withOffsets(topics: readonly TopicView[]): Promise<readonly TopicView[]> {
    const wanted = onlinePartitions(topics, ({ end }) => end === undefined);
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

  async endOffsets({ topics }: ClusterState): Promise<EndOffsets> {
    const takenAtMs = this.clock.nowMs();
    const ends = await partitionOffsets(this.admin, onlinePartitions([...topics.values()]), 'latest', 'read_committed');
    return { takenAtMs, ends: sumEnds(topics.values(), (topic, { partition }) => ends.get(`${topic}/${partition}`)) };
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
        idleTimeoutMs: TIMEOUT_MS,
        signal,
        committedOnly: true,
        ...(ranges.every(({ start, end }) => end - start < SHORT_RANGE) && { partitionMaxBytes: SHORT_FETCH_BYTES }),
      },
    );
    for await (const { topic: channel, partition, offset, key, value, headersByName: headers, timestampMs } of records)
      yield { channel, partition, offset, key, value, headers, timestampMs, attempt: 1 };
  }

  async #cluster(): Promise<ProbedCluster> {
    const { clusterId, brokers } = await this.admin.cluster.describe();
    const silent = await this.probes.silent(brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b));
    const live = brokers.filter(({ nodeId }) => !silent.includes(nodeId));
    return { clusterId, silent, live, described: await this.#topics(silent) };
  }

  /** The `silent` brokers neither lead a partition nor count as in sync. */
  async #topics(silent: readonly number[]): Promise<TopicView[]> {
    const isUp = (nodeId: number | null): boolean => nodeId !== null && !silent.includes(nodeId);
    const names = (await this.admin.topics.list({ includeInternal: true })).map(({ name }) => name);
    if (names.length === 0) return [];
    const [described, queues] = await Promise.all([
      this.admin.topics.describe(names),
      this.hasJobStore() ? jobStoreTopics(this.admin, names) : new Set<string>(),
    ]);
    return [...described].flatMap(([name, { value }]) => {
      if (value === undefined) return []; // It was deleted after the listing.
      const partitions = value.partitions.map(({ partition, leader = null, replicas, isr }) => {
        return { partition, leader: isUp(leader) ? leader : null, replicas, isr: isr.filter(isUp) };
      });
      return [{ name, isInternal: value.isInternal, partitions, ...(queues.has(name) && { isWork: true }) }];
    });
  }

  async #groups(): Promise<PositionedGroup[]> {
    const listed = await this.admin.groups.list();
    if (listed.length === 0) return [];
    const [descriptions, offsets] = await Promise.all([
      this.admin.groups.describe(listed.map(({ groupId }) => groupId)),
      groupProgress(this.admin, listed),
    ]);
    return listed.map(({ groupId: name, type = 'classic', state }) => {
      const [described, positions] = [descriptions.get(name), offsets.get(name)];
      const members = described?.value === undefined ? [] : groupMembers(described.value);
      const error = (described?.error ?? positions?.error)?.message;
      return { name, type, state, members, memberCount: members.length, positions: positions?.partitions ?? [], error };
    });
  }
}

/** A request for a partition without a leader would be retried until the timeout. */
function onlinePartitions(
  topics: readonly TopicView[],
  isWanted: (partition: PartitionView) => boolean = () => true,
): TopicPartition[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter((each) => isWanted(each) && !isOffline(each)).map(({ partition }) => ({ topic, partition })),
  );
}

function withLag(
  { positions, ...group }: PositionedGroup,
  topics: ReadonlyMap<string, TopicView>,
  ends: ReadonlyMap<string, number>,
): GroupView {
  const all = withUnreadPartitions(group.name, positions, (topic) => topics.get(topic)?.partitions.length);
  const partitions = all.flatMap((position) => {
    const { topic, partition, committed } = position;
    const start = topics.get(topic)?.partitions[partition]?.start ?? 0;
    const end = ends.get(`${topic}/${partition}`);
    return end === undefined
      ? []
      : [{ topic, partition, position: committed, end, lag: countUnfinished(position, start, end) }];
  });
  partitions.sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  return { ...group, partitions, lag: sum(partitions.map(({ lag }) => lag)) };
}

/** Includes the brokers that are down, which may be known only from the replicas that they hold. */
function brokersOf(
  live: readonly BrokerDescription[],
  silent: readonly number[],
  topics: readonly TopicView[],
): BrokerView[] {
  const counts = new Map(
    [...live.map(({ nodeId }) => nodeId), ...silent].map((nodeId) => [nodeId, { leaders: 0, replicas: 0 }]),
  );
  for (const { leader, replicas = [] } of topics.flatMap(({ partitions }) => partitions)) {
    for (const nodeId of replicas) {
      const count = counts.get(nodeId) ?? { leaders: 0, replicas: 0 };
      counts.set(nodeId, { leaders: count.leaders + Number(leader === nodeId), replicas: count.replicas + 1 });
    }
  }
  const brokers = [...counts].map(([nodeId, count]) => {
    const broker = live.find((each) => each.nodeId === nodeId);
    return { nodeId, ...count, ...(broker && { address: `${broker.host}:${broker.port}`, rack: broker.rack }) };
  });
  return brokers.sort((a, b) => a.nodeId - b.nodeId);
}
