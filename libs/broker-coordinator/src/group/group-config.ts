import type { ConsumerGroupConfig } from '../consumer-group/consumer-group-config.js';

/** Limits and timeouts of consumer groups. The comments give the name of the Kafka setting where there is one. */
export interface GroupConfig {
  /** group.min.session.timeout.ms */
  readonly sessionTimeoutMsMin: number;
  /** group.max.session.timeout.ms */
  readonly sessionTimeoutMsMax: number;
  /** group.initial.rebalance.delay.ms: how long the first rebalance of an empty group waits for more members. */
  readonly initialRebalanceDelayMs: number;
  /** group.max.size: members of one group. */
  readonly groupSizeMax: number;
  /** offset.metadata.max.bytes: UTF-16 units, as Kafka counts them. */
  readonly offsetMetadataLengthMax: number;
  /** offsets.retention.minutes, in milliseconds. */
  readonly offsetsRetentionMs: number;
  /** offsets.retention.check.interval.ms */
  readonly offsetsRetentionCheckIntervalMs: number;
  /** How long a new member may wait for its first JoinGroup response before it is removed. */
  readonly newMemberJoinTimeoutMs: number;
  /** Maximum member ids per group that were issued but have not been used to join yet (KIP-394). */
  readonly pendingMemberIdsMax: number;
  /** Maximum size of a group's stored record, which holds all subscriptions and assignments. */
  readonly groupRecordBytesMax: number;
  /** Maximum number of groups per shard. */
  readonly groupsMax: number;
  /** Maximum number of committed offsets per group. */
  readonly offsetsPerGroupMax: number;
  /** Groups that use the consumer protocol (KIP-848). Default: Kafka's settings. */
  readonly consumer?: ConsumerGroupConfig;
  /** group.share.max.size. Default: 200. */
  readonly shareGroupSizeMax?: number;
}

const MINUTE_MS = 60_000;

/** Kafka's defaults, except for the initial rebalance delay, the group size and the limits that Kafka does not have. */
export const DEFAULT_GROUP_CONFIG: GroupConfig = Object.freeze({
  sessionTimeoutMsMin: 6_000,
  sessionTimeoutMsMax: 30 * MINUTE_MS,
  initialRebalanceDelayMs: 0,
  groupSizeMax: 200,
  offsetMetadataLengthMax: 4_096,
  offsetsRetentionMs: 7 * 24 * 60 * MINUTE_MS,
  offsetsRetentionCheckIntervalMs: 10 * MINUTE_MS,
  newMemberJoinTimeoutMs: 5 * MINUTE_MS,
  pendingMemberIdsMax: 1_000,
  groupRecordBytesMax: 16 * 1024 * 1024,
  groupsMax: 100_000,
  offsetsPerGroupMax: 100_000,
});
