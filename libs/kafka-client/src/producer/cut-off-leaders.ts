import { partitionOfKey } from '@trunkline/kafka-protocol';
import type { Cluster } from '../cluster/cluster.js';
import type { EncodedRecord } from './topic-writers.js';

/** The brokers that this client cannot reach while it can reach another. */
export class CutOffLeaders {
  constructor(private readonly cluster: Pick<Cluster, 'image' | 'isUnreachable'>) {}

  get isEmpty(): boolean {
    return ![...this.cluster.image.brokers.keys()].some(this.has);
  }

  readonly has = (nodeId: number): boolean => {
    const { cluster } = this;
    if (cluster.isUnreachable?.(nodeId) !== true) return false;
    return [...cluster.image.brokers.keys()].some((other) => cluster.isUnreachable?.(other) !== true);
  };

  /** Undefined if the record may go to any partition, or if its partition is not known yet. */
  destinationOf({ topic, partition, key }: EncodedRecord): { name: string; isCutOff: boolean } | undefined {
    const partitions = this.cluster.image.topics.get(topic)?.partitions ?? [];
    const index = partition ?? (key === null || partitions.length === 0 ? -1 : partitionOfKey(key, partitions.length));
    if (index < 0) return undefined;
    return { name: `${topic}/${index}`, isCutOff: this.has(partitions[index]?.leader ?? -1) };
  }
}
