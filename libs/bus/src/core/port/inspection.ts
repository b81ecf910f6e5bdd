import type { Clock } from '@trunkline/kernel';
import type { Delivery } from './messages.js';

/** Names, or a test that needs a list of all names. */
export type NameFilter = readonly string[] | ((name: string) => boolean);

/** Limits what {@link Inspector.state} requests, and so the rights that it needs. Each field defaults to everything. */
export interface StateSelection {
  readonly channels?: NameFilter;
  readonly groups?: NameFilter;
  /** The channels whose offsets are required although none of the groups reads them. */
  readonly offsets?: (channel: string) => boolean;
}

export interface InspectorOptions {
  readonly clock: Clock;
  /** Closes the inspector's connections. */
  readonly signal: AbortSignal;
  /** The time limit of each request to a broker. */
  readonly timeoutMs: number;
  /** A broker counts as down if a ping takes longer. Default: no pings, so requests wait for the cluster to recover. */
  readonly pingTimeoutMs?: number;
}

/**
 * Reads the state and the stored messages of a server for the CLI and the console. It never creates or changes anything.
 * A figure that it could not read is undefined, never zero.
 */
export interface Inspector {
  state(selection?: StateSelection): Promise<ServerState>;
  /** Adds the offsets to topics that lack them. */
  withOffsets(topics: readonly TopicState[]): Promise<readonly TopicState[]>;
  /** The topics of `state`, with the end offsets that they had at the returned time. */
  endOffsets(state: ServerState): Promise<Pick<ServerState, 'takenAtMs' | 'topics'>>;
  /** Yields the committed messages of each partition in order. It ends early if `signal` is aborted. */
  read(ranges: readonly ChannelRange[], signal: AbortSignal): AsyncIterable<Delivery>;
}

/** The offsets of a partition from `start` up to, but not including, `end`. */
export interface ChannelRange {
  readonly channel: string;
  readonly partition: number;
  readonly start: number;
  readonly end: number;
}

/** The brokers, topics and groups of a server at one time. */
export interface ServerState {
  readonly takenAtMs: number;
  readonly clusterId?: string | undefined;
  /** Empty unless it is a Kafka-protocol cluster. Their counts may omit the channels that were not selected. */
  readonly brokers: readonly BrokerState[];
  readonly topics: ReadonlyMap<string, TopicState>;
  readonly groups: ReadonlyMap<string, GroupState>;
  /** Why `groups` may be incomplete. */
  readonly groupsError?: string | undefined;
  /** Whether `groups` lacks only those whose offsets are stored in an offline partition. */
  readonly isGroupListPartial?: boolean | undefined;
  /** By channel, if the engine delays messages itself. */
  readonly delayed?: ReadonlyMap<string, DelayedJobs>;
}

export interface BrokerState {
  readonly nodeId: number;
  /** Absent for a broker that does not respond, or that holds replicas but is not registered with the cluster now. */
  readonly address?: string;
  readonly rack?: string | undefined;
  readonly leaders: number;
  readonly replicas: number;
}

export interface TopicState {
  readonly name: string;
  /** The server uses it for its own purposes. The console also sets this for the topics of the bus. */
  readonly isInternal: boolean;
  /** Whether the topic's messages are jobs, if the engine knows. */
  readonly isWork?: boolean;
  /** When a schedule's last tick was written, on an engine that deletes finished jobs immediately. */
  readonly lastAtMs?: number | undefined;
  readonly partitions: readonly PartitionState[];
}

/** Only a Kafka-protocol cluster has the replica fields. */
export interface PartitionState {
  readonly partition: number;
  /** Null while the partition has no leader, or its leader does not respond. */
  readonly leader?: number | null;
  readonly replicas?: readonly number[];
  readonly isr?: readonly number[];
  /** The offsets of the oldest stored message and of the next one. Absent if they are unknown, or were not selected. */
  readonly start?: number | undefined;
  readonly end?: number | undefined;
}

export interface GroupState {
  readonly name: string;
  /** `classic`, `consumer`, `share` or `streams` on a Kafka-protocol cluster, and otherwise `leases` or `partitions`. */
  readonly type: string;
  readonly state: string;
  /** The number of live members, in all processes. */
  readonly memberCount: number | undefined;
  /** Absent if the engine only counts members. */
  readonly members?: readonly GroupMember[];
  readonly lag: number | undefined;
  /** Sorted by topic and partition. */
  readonly partitions: readonly GroupPartition[];
  /** Why `memberCount` or `lag` is unknown. */
  readonly error?: string | undefined;
}

export interface GroupMember {
  readonly memberId: string;
  readonly clientId: string;
  readonly host: string;
  /** As `topic/partition`. */
  readonly partitions: readonly string[];
}

export interface GroupPartition {
  readonly topic: string;
  readonly partition: number;
  /** No message before this offset is unfinished. */
  readonly position: number;
  readonly end: number | undefined;
  /** The number of unfinished messages. */
  readonly lag: number | undefined;
}

export interface DelayedJobs {
  readonly count: number;
  /** The earliest due time, in milliseconds since the epoch. */
  readonly nextMs: number | undefined;
}
