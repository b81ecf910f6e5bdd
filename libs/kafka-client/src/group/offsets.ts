import type { Uuid } from '@trunkline/kernel';
import type { TopicPartition } from '../topic-partition.js';

/** A group's progress in a partition. */
export interface GroupOffset extends TopicPartition {
  /** The next offset to read: one more than the last processed record. */
  readonly offset: number;
  /** The leader epoch of the last processed record, for truncation detection (KIP-320). Omitted or -1 if unknown. */
  readonly leaderEpoch?: number | undefined;
  /** An arbitrary string, up to the broker's `offset.metadata.max.bytes` (4,096). */
  readonly metadata?: string | undefined;
  /**
   * The topic that the offset was read from. If the name belongs to another topic by the time the commit is sent, the commit
   * is rejected with INCONSISTENT_TOPIC_ID. Default: the topic that was last known under this name.
   */
  readonly topicId?: Uuid | undefined;
}

/** A committed offset as reported by the coordinator. */
export interface CommittedOffset extends TopicPartition {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

/** The membership state that commits depend on. */
export interface CommitMembership {
  readonly memberId: string;
  /** The generation or member epoch; -1 if not currently a member. */
  readonly generation: number;
  readonly instanceId: string | null;
  /** True if there is no new generation to wait for: the member is not rebalancing, or it is closing. */
  readonly isStable: boolean;
  holds(partition: TopicPartition): boolean;
}
