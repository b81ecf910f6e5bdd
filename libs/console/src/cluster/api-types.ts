import type { BrokerState, GroupState, TopicState } from '@trunkline/bus/engine';

export type { BrokerState, GroupMember, GroupPartition, PartitionState } from '@trunkline/bus/engine';

export interface GroupView extends GroupState {
  /** Present if the group is paused, which the engine's `state` does not show. */
  readonly isPaused?: true | undefined;
}

export type GroupSummary = Omit<GroupView, 'members' | 'partitions'>;

export interface ClusterSummary {
  readonly engine: string;
  /** Whether it is a Kafka-protocol cluster, which has brokers and replicas. */
  readonly hasBrokers: boolean;
  readonly clusterId?: string | undefined;
  readonly brokers: readonly BrokerState[];
  readonly topics: number;
  readonly partitions: number;
  /** Absent if the groups could not be listed. */
  readonly groups?: number | undefined;
  /** Partitions that have a leader, but a replica out of sync. */
  readonly underReplicated: number;
  /** Partitions without a leader. */
  readonly offline: number;
  /** Why the groups could not be listed. */
  readonly groupsError?: string | undefined;
  /** Whether the other groups can be listed despite `groupsError`. */
  readonly isGroupListPartial?: boolean | undefined;
}

export interface TopicSummary {
  readonly name: string;
  readonly isInternal: boolean;
  readonly partitions: number;
  readonly replicationFactor?: number | undefined;
  readonly underReplicated: number;
  readonly offline: number;
  /** The number of stored offsets. Absent if a partition's offsets are unknown. */
  readonly messages?: number | undefined;
  /** Absent if the groups could not be listed. */
  readonly groups?: number | undefined;
}

/** The first items that match a filter. */
export interface Listing<T> {
  readonly items: readonly T[];
  readonly total: number;
}

export interface TopicDetails extends TopicState {
  /** The lag is that in this topic. */
  readonly groups: readonly GroupSummary[];
  /** Why `groups` may be incomplete. */
  readonly groupsError?: string | undefined;
}

export interface OffsetMove {
  readonly topic: string;
  readonly partition: number;
  readonly from: number;
  readonly to: number;
}

export interface ResetPreview {
  readonly moves: readonly OffsetMove[];
  /** The number of offsets that the group would read again, and that it would skip. */
  readonly replayed: number;
  readonly skipped: number;
  /** The unfinished messages before the target are still handled. That applies when a paused group moves to a time. */
  readonly keepsUnfinished: boolean;
  /** Undefined unless it is a group of subscribers, which can be paused instead of stopped. */
  readonly isPaused?: boolean | undefined;
  /** Events that may have been deleted, and open dead letters of the replayed ones. Absent if there are none. */
  readonly warnings?: readonly string[];
  /** Why the reset would be rejected now. */
  readonly blocker?: string | undefined;
}
