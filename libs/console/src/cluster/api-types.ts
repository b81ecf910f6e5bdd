export interface BrokerView {
  readonly nodeId: number;
  /** Absent for a broker that does not respond, or that holds replicas but is not registered with the cluster now. */
  readonly address?: string;
  readonly rack?: string | undefined;
  readonly leaders: number;
  readonly replicas: number;
}

/** Only a Kafka-protocol cluster has the replica fields. */
export interface PartitionView {
  readonly partition: number;
  /** Null while the partition has no leader, or its leader does not respond. */
  readonly leader?: number | null;
  readonly replicas?: readonly number[];
  readonly isr?: readonly number[];
  /** The offsets of the oldest stored message and of the next one. Absent if they are unknown. */
  readonly start?: number | undefined;
  readonly end?: number | undefined;
}

export interface TopicView {
  readonly name: string;
  /** The broker or the bus uses it for its own purposes. */
  readonly isInternal: boolean;
  /** Whether its messages are jobs, if the engine knows. */
  readonly isWork?: boolean;
  readonly partitions: readonly PartitionView[];
}

export interface GroupMemberView {
  readonly memberId: string;
  readonly clientId: string;
  readonly host: string;
  /** As `topic/partition`. */
  readonly partitions: readonly string[];
}

export interface GroupPartitionView {
  readonly topic: string;
  readonly partition: number;
  /** No message before this offset is unfinished. */
  readonly position: number;
  readonly end: number;
  readonly lag: number;
}

export interface GroupSummary {
  readonly name: string;
  /** `classic`, `consumer`, `share` or `streams` on a Kafka-protocol cluster, and otherwise `leases` or `partitions`. */
  readonly type: string;
  readonly state: string;
  /** Present if the group is paused, which the engine's `state` does not show. */
  readonly isPaused?: true | undefined;
  readonly memberCount: number;
  readonly lag: number;
  /** Why its members or offsets could not be read. */
  readonly error?: string | undefined;
}

export interface GroupView extends GroupSummary {
  /** Absent if the engine only counts members. */
  readonly members?: readonly GroupMemberView[];
  readonly partitions: readonly GroupPartitionView[];
}

export interface ClusterSummary {
  readonly engine: string;
  /** Whether it is a Kafka-protocol cluster, which has brokers and replicas. */
  readonly hasBrokers: boolean;
  readonly clusterId?: string | undefined;
  readonly brokers: readonly BrokerView[];
  readonly topics: number;
  readonly partitions: number;
  readonly groups: number;
  /** Partitions that have a leader, but a replica out of sync. */
  readonly underReplicated: number;
  /** Partitions without a leader. */
  readonly offline: number;
  /** Why the groups could not be listed. */
  readonly groupsError?: string | undefined;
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
  readonly groups: number;
}

/** The first items that match a filter. */
export interface Listing<T> {
  readonly items: readonly T[];
  readonly total: number;
}

export interface TopicDetails extends TopicView {
  /** The lag is that in this topic. */
  readonly groups: readonly GroupSummary[];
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
