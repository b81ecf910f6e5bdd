import type { NodeId } from '@trunkline/kernel';
import { type PartitionImage, type TopicsImage, isReassigning } from '@trunkline/broker-metadata';
import { effectiveMinIsr, establishedReplicas } from '../replica/isr.js';

/** Partition counts of a node and its cluster, according to the node's metadata. */
export interface PartitionStats {
  /** Replicas that this node hosts. */
  readonly held: number;
  /** Partitions that this node leads. The next four counts are subsets of these. */
  readonly led: number;
  /** Partitions with replicas out of sync, not counting replicas that a reassignment is adding. */
  readonly underReplicated: number;
  /** Partitions below min.insync.replicas, which reject acks=all. */
  readonly underMinIsr: number;
  /** Partitions exactly at min.insync.replicas, which reject acks=all after one more failure. */
  readonly atMinIsr: number;
  readonly reassigning: number;
  /** Partitions in the whole cluster that have no leader. */
  readonly offline: number;
  /** Partitions in the whole cluster that are not led by their preferred replica. */
  readonly withoutPreferredLeader: number;
}

/** Visits every partition, so it is meant for scrapes. `minIsrOf` returns a topic's min.insync.replicas. */
export function partitionStats(
  topics: TopicsImage,
  nodeId: NodeId,
  minIsrOf: (topic: string) => number,
): PartitionStats {
  const sums = { held: 0, led: 0, underReplicated: 0, underMinIsr: 0, atMinIsr: 0, reassigning: 0 };
  let [offline, withoutPreferredLeader] = [0, 0];
  for (const { name, partitions } of topics) {
    let minIsr: number | undefined;
    for (const partition of partitions) {
      const { leader, replicas, isr } = partition;
      if (leader < 0) offline += 1;
      if (leader !== replicas[0]) withoutPreferredLeader += 1;
      if (replicas.includes(nodeId)) sums.held += 1;
      if (leader !== nodeId) continue;
      minIsr ??= minIsrOf(name);
      const needed = effectiveMinIsr(minIsr, establishedReplicas(partition));
      sums.led += 1;
      if (isr.length < wantedReplicas(partition)) sums.underReplicated += 1;
      if (isr.length < needed) sums.underMinIsr += 1;
      if (isr.length === needed) sums.atMinIsr += 1;
      if (isReassigning(partition)) sums.reassigning += 1;
    }
  }
  return { ...sums, offline, withoutPreferredLeader };
}

function wantedReplicas({ replicas, addingReplicas }: PartitionImage): number {
  return replicas.length - addingReplicas.length;
}
