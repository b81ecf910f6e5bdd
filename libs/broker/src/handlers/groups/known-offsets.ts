import type { CommittedOffset } from '@trunkline/broker-coordinator';
import type { TopicImage } from '@trunkline/broker-metadata';

/** A partition of an OffsetCommit or TxnOffsetCommit request. */
interface PartitionCommit {
  readonly partitionIndex: number;
  readonly committedOffset: bigint;
  readonly committedLeaderEpoch: number;
  readonly committedMetadata: string | null;
}

/** The offsets of the partitions that exist, in request order. */
export function knownOffsets(partitions: readonly PartitionCommit[], topic: TopicImage | undefined): CommittedOffset[] {
  if (topic === undefined) return [];
  return partitions
    .filter(({ partitionIndex }) => topic.partitions[partitionIndex] !== undefined)
    .map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => ({
      topic: topic.name,
      topicId: topic.id,
      partition: partitionIndex,
      offset: committedOffset,
      leaderEpoch: committedLeaderEpoch,
      metadata: committedMetadata ?? '',
    }));
}
