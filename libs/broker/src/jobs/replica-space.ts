import type { Disk, NodeId } from '@trunkline/kernel';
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

/** The space of a replica's volume, as a forced copy sees it. */
export interface ReplicaSpace {
  /** The free space above this broker's disk reserve. */
  readonly spareBytes: number;
  /** How much of `spareBytes` a copy must leave to producers. */
  readonly headroomBytes: number;
}

type VolumeSpace = Awaited<ReturnType<Disk['space']>>;

const REQUEST_OPTIONS = { connectionName: 'replica-space', timeoutMs: 10_000 };
/** The smaller of these applies. Both are twice the free space below which a broker deletes unhandled events. */
const HEADROOM = { share: 1 / 5, bytes: 10 * 2 ** 30 } as const;
const NO_SPACE: VolumeSpace = { freeBytes: 0, totalBytes: 0 };

/** The space of each in-sync replica of a partition. A replica that does not report its space counts as full. */
export async function replicaSpaces(partition: Partition, options: ReplicaSpaceOptions): Promise<ReplicaSpace[]> {
  const { config, directories, peers } = options;
  const { topic, topicId, index, isr } = partition;
  const volumeOf = async (id: NodeId): Promise<VolumeSpace> => {
    if (id === config.nodeId)
      return (await directories.logsOf({ topic, topicId, partition: index })?.space()) ?? NO_SPACE;
    const request = { topics: [{ topic, partitions: [index] }] };
    const { results } = await peers.request(id, DescribeLogDirs, request, REQUEST_OPTIONS);
    const directory = results.find(({ topics }) => topics.length > 0);
    return { freeBytes: Number(directory?.usableBytes ?? 0), totalBytes: Number(directory?.totalBytes ?? 0) };
  };
  const volumes = await Promise.all(isr.map((id) => volumeOf(id).catch(() => NO_SPACE)));
  return volumes.map(({ freeBytes, totalBytes }) => ({
    spareBytes: freeBytes - config.integer('trunkline.disk.reserve.bytes'),
    headroomBytes: Math.min(HEADROOM.share * totalBytes, HEADROOM.bytes),
  }));
}
