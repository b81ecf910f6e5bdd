import type { NodeId } from '@trunkline/kernel';
import { DescribeLogDirs } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import type { LogDirectories } from '../directories/log-directories.js';
import type { Peers } from '../peers/peers.js';
import type { Partition } from '../replica/partition.js';

export interface ReplicaSpaceOptions {
  readonly config: BrokerConfig;
  readonly directories: LogDirectories;
  readonly peers: Peers;
}

const REQUEST_OPTIONS = { connectionName: 'replica-space', timeoutMs: 10_000 };

/**
 * The free space above this broker's disk reserve on the fullest in-sync replica of a partition. A replica that does not
 * report its space counts as full.
 */
export async function spareBytes(partition: Partition, options: ReplicaSpaceOptions): Promise<number> {
  const { config, directories, peers } = options;
  const { topic, topicId, index, isr } = partition;
  const freeBytesOf = async (id: NodeId): Promise<number | undefined> => {
    if (id === config.nodeId)
      return (await directories.logsOf({ topic, topicId, partition: index })?.space())?.freeBytes;
    const request = { topics: [{ topic, partitions: [index] }] };
    const { results } = await peers.request(id, DescribeLogDirs, request, REQUEST_OPTIONS);
    return Number(results.find(({ topics }) => topics.length > 0)?.usableBytes ?? 0);
  };
  const free = await Promise.all(isr.map(async (id) => (await freeBytesOf(id).catch(() => undefined)) ?? 0));
  return Math.min(...free) - config.integer('trunkline.disk.reserve.bytes');
}
