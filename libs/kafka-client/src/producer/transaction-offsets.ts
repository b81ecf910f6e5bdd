import type { Decoded, Encodable, TxnOffsetCommit } from '@trunkline/kafka-protocol';

/** An offset to commit with a transaction: the next offset that the group should read. */
export interface OffsetToCommit {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly leaderEpoch?: number;
  readonly metadata?: string | null;
}

/** A group ID, or a group with its member, which lets the broker reject a fenced member (KIP-447). */
export type TransactionGroup =
  | string
  | {
      readonly groupId: string;
      readonly memberId?: string;
      /** The generation, or the member epoch with KIP-848. */
      readonly generationId?: number;
      readonly groupInstanceId?: string | null;
      /** Used if `generationId` is omitted, so that a consumer's `groupMetadata` can be passed as it is. */
      readonly generation?: number;
      /** Used if `groupInstanceId` is omitted. */
      readonly instanceId?: string | null;
    };

type Topics = Encodable<(typeof TxnOffsetCommit)['request']>['topics'];
type Partitions = Topics[number]['partitions'][number][];

/** Groups offsets by topic for a TxnOffsetCommit request. */
export function offsetTopics(offsets: readonly OffsetToCommit[]): Topics {
  const topics = new Map<string, Partitions>();
  for (const { topic, partition, offset, leaderEpoch = -1, metadata = null } of offsets) {
    const partitions = topics.getOrInsert(topic, []);
    partitions.push({
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      committedMetadata: metadata,
    });
  }
  return [...topics].map(([name, partitions]) => ({ name, partitions }));
}

/** Returns the error code of each partition in a response. */
export function offsetCodes({ topics }: Decoded<(typeof TxnOffsetCommit)['response']>): number[] {
  return topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
}
