import { ApiError, type Uuid } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ListOffsets, errorName } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import { partitionError } from '../core/partition-error.js';
import type { Peers } from '../peers/peers.js';
import type { ReplicaManager } from '../replica/replica-manager.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly peers: Peers;
  readonly replicas: ReplicaManager;
}

const LATEST = -1n;
const TIMEOUT_MS = 5_000;

/** The high watermarks of some partitions of a topic, from their leaders, or the error of each. */
export async function endOffsetsOf(
  { metadata, replicas, peers, config }: Dependencies,
  topicId: Uuid,
  indexes: readonly number[],
): Promise<ReadonlyMap<number, number | ApiError>> {
  const topic = metadata.image.topics.byId(topicId);
  const ends = new Map<number, number | ApiError>();
  const noLeader = new ApiError(
    'LEADER_NOT_AVAILABLE',
    'the end offset is unknown, because the partition has no leader',
  );
  for (const index of indexes) ends.set(index, noLeader);
  if (topic === undefined) return ends;
  const leaders = new Set(indexes.map((index) => topic.partitions[index]?.leader));
  const lookups = Array.from(leaders, async (leader) => {
    if (leader === undefined || leader < 0) return;
    const led = [...ends.keys()].filter((index) => topic.partitions[index]?.leader === leader);
    if (leader === config.nodeId) {
      await replicas.whenOpen([{ name: topic.name, topicId, indexes: led }]);
      for (const index of led) ends.set(index, replicas.partitionById(topicId, index)?.highWatermark ?? noLeader);
      return;
    }
    const partitions = led.map((partitionIndex) => ({ partitionIndex, timestamp: LATEST }));
    const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic.name, partitions }] };
    try {
      const response = await peers.request(leader, ListOffsets, request, {
        connectionName: 'share-lag',
        timeoutMs: TIMEOUT_MS,
      });
      for (const { partitionIndex, errorCode, offset } of response.topics[0]?.partitions ?? []) {
        ends.set(partitionIndex, errorCode === 0 ? Number(offset) : new ApiError(errorName(errorCode)));
      }
    } catch (reason) {
      for (const index of led) ends.set(index, partitionError(reason));
    }
  });
  await Promise.all(lookups);
  return ends;
}
