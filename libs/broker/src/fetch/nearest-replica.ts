import type { NodeId, Offset } from '@trunkline/kernel';
import type { MetadataImage } from '@trunkline/broker-metadata';
import type { Partition } from '../replica/partition.js';

/**
 * The replica that a consumer in `rack` should read (KIP-392, Kafka's RackAwareReplicaSelector): the most advanced one
 * in that rack that is in sync, unfenced and has the requested offset. Returns undefined, meaning the leader, if the
 * leader is in that rack or no replica qualifies.
 */
export function nearestReplica(
  image: Pick<MetadataImage, 'brokers'>,
  rack: string,
  { replication, isr, leader }: Pick<Partition, 'replication' | 'isr' | 'leader'>,
  fetchOffset: Offset,
): NodeId | undefined {
  if (replication === undefined || image.brokers.get(leader)?.rack === rack) return undefined;
  let nearest: NodeId | undefined;
  let furthest: Offset | undefined;
  for (const id of isr) {
    const broker = image.brokers.get(id);
    const follower = replication.follower(id);
    if (follower === undefined || broker === undefined || broker.fenced || broker.rack !== rack) continue;
    const { startOffset, endOffset } = follower;
    if (startOffset > fetchOffset || endOffset < fetchOffset) continue;
    if (furthest !== undefined && endOffset <= furthest) continue;
    nearest = id;
    furthest = endOffset;
  }
  return nearest;
}
