import type { Cluster, TopicPartition } from '@trunkline/kafka-client';

/** Whether this client cannot reach the leader of a partition, while it can reach another broker. */
export function isCutOff(cluster: Cluster, topic: string, partition: number): boolean {
  const { topics, brokers } = cluster.image;
  const leader = topics.get(topic)?.partitions[partition]?.leader;
  if (leader === undefined || cluster.isUnreachable?.(leader) !== true) return false;
  return [...brokers.keys()].some((nodeId) => cluster.isUnreachable?.(nodeId) !== true);
}

/**
 * The partitions whose leaders are reachable, or all partitions if none is. A lookup of several partitions waits for
 * the slowest, so these are looked up first.
 */
export function reachableFirst(cluster: Cluster, partitions: readonly TopicPartition[]): readonly TopicPartition[] {
  const reachable = partitions.filter(({ topic, partition }) => !isCutOff(cluster, topic, partition));
  return reachable.length > 0 ? reachable : partitions;
}

/** Returns `preferred`, or else the next partition that is not cut off. For messages that may go to any partition. */
export function reachablePartition(cluster: Cluster, topic: string, preferred: number, count: number): number {
  for (let step = 0; step < count; step++) {
    const partition = (preferred + step) % count;
    if (!isCutOff(cluster, topic, partition)) return partition;
  }
  return preferred;
}
