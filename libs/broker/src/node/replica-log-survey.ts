import type { NodeId, Uuid } from '@trunkline/kernel';
import type { MetadataImage, ReplicaLog, ReplicaLogs } from '@trunkline/broker-metadata';
import { DescribeReplicaLogs } from '@trunkline/kafka-protocol';
import type { Peers } from '../peers/peers.js';

/** The limit per request. */
export const SURVEYED_PARTITIONS_MAX = 1_000;
const TIMING = { connectionName: 'replica-logs', timeoutMs: 2_000 };

interface PartitionId {
  readonly topicId: Uuid;
  readonly partition: number;
}

/**
 * Requests the logs of every leaderless partition from its unfenced replicas. Resolves with undefined if there are no
 * such replicas. Never rejects: a broker that does not respond is left out.
 */
export async function surveyReplicaLogs(image: MetadataImage, peers: Peers): Promise<ReplicaLogs | undefined> {
  const wanted = leaderlessByBroker(image);
  if (wanted.size === 0) return undefined;
  const found = new Map<string, ReplicaLog[]>();
  const surveys = [...wanted].map(async ([brokerId, all]) => {
    for (let at = 0; at < all.length; at += SURVEYED_PARTITIONS_MAX) {
      const partitions = all.slice(at, at + SURVEYED_PARTITIONS_MAX);
      const { brokerEpoch, logs } = await peers.request(brokerId, DescribeReplicaLogs, { partitions }, TIMING);
      for (const { topicId, partition, ...log } of logs) {
        const key = `${topicId} ${partition}`;
        found.getOrInsert(key, []).push({ ...log, brokerId, brokerEpoch });
      }
    }
  });
  await Promise.allSettled(surveys);
  return (topicId, index) => found.get(`${topicId} ${index}`) ?? [];
}

function leaderlessByBroker({ topics, brokers }: MetadataImage): ReadonlyMap<NodeId, readonly PartitionId[]> {
  const byBroker = new Map<NodeId, PartitionId[]>();
  for (const { id: topicId, partitions } of topics) {
    for (const { index: partition, leader, replicas } of partitions) {
      if (leader >= 0) continue;
      for (const id of replicas.filter((each) => brokers.get(each)?.fenced === false)) {
        if (byBroker.get(id)?.push({ topicId, partition }) === undefined) byBroker.set(id, [{ topicId, partition }]);
      }
    }
  }
  return byBroker;
}
