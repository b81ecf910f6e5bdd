import type { NodeId, Uuid } from '@trunkline/kernel';
import type { AclRecord, RemoveAclRecord } from './acls/acl.js';
import type { ClientQuotaRecord } from './quotas/client-quota.js';
import type { ScramRecord } from './scram/scram-credential.js';

/** Creates a topic. Its partition records follow. */
export interface TopicRecord {
  readonly kind: 'topic';
  readonly name: string;
  readonly topicId: Uuid;
}

/** Whether a leader is still recovering from an unclean election, as Kafka's numeric codes (KIP-704). */
export const LEADER_RECOVERY_STATES = { recovered: 0, recovering: 1 } as const;
export type LeaderRecoveryState = (typeof LEADER_RECOVERY_STATES)[keyof typeof LEADER_RECOVERY_STATES];

/** Creates a partition. In a snapshot it holds the partition's complete state. */
export interface PartitionRecord {
  readonly kind: 'partition';
  readonly topicId: Uuid;
  readonly partitionId: number;
  /** The first is the preferred leader. */
  readonly replicas: readonly NodeId[];
  readonly isr: readonly NodeId[];
  readonly removingReplicas: readonly NodeId[];
  readonly addingReplicas: readonly NodeId[];
  /** -1: none. */
  readonly leader: NodeId;
  readonly leaderRecoveryState: LeaderRecoveryState;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  /** The log directory of each replica, in their order. */
  readonly directories: readonly Uuid[];
  /** Replicas outside the ISR that have every committed record. They lead when the ISR is empty (KIP-966). */
  readonly eligibleLeaderReplicas: readonly NodeId[];
  /** The last leader of a partition that currently has none. */
  readonly lastKnownElr: readonly NodeId[];
}

/** Changes a partition; omitted fields stay. It increments the partition epoch, and with `leader` the leader epoch. */
export interface PartitionChangeRecord {
  readonly kind: 'partition-change';
  readonly topicId: Uuid;
  readonly partitionId: number;
  readonly isr?: readonly NodeId[];
  /** -1 means no leader, as in Kafka. If it is omitted, the leader and its epoch stay. */
  readonly leader?: NodeId;
  readonly leaderRecoveryState?: LeaderRecoveryState;
  readonly replicas?: readonly NodeId[];
  readonly removingReplicas?: readonly NodeId[];
  readonly addingReplicas?: readonly NodeId[];
  readonly directories?: readonly Uuid[];
  readonly eligibleLeaderReplicas?: readonly NodeId[];
  readonly lastKnownElr?: readonly NodeId[];
}

/**
 * Clears the ELRs after a change of min.insync.replicas (KIP-966). A partition with an empty ISR keeps its ELR, because
 * nothing can be committed without those replicas.
 */
export interface ClearElrRecord {
  readonly kind: 'clear-elr';
  /** Empty for all topics. */
  readonly topicName: string;
}

/** Deletes a topic with its partitions and configs. */
export interface RemoveTopicRecord {
  readonly kind: 'remove-topic';
  readonly topicId: Uuid;
}

/** Sets one config of one resource. A null value deletes it. */
export interface ConfigRecord {
  readonly kind: 'config';
  readonly resourceType: ConfigResourceType;
  readonly resourceName: string;
  readonly name: string;
  readonly value: string | null;
}

/** Kafka's numeric codes of the config resource types. */
export const CONFIG_RESOURCE_TYPES = { topic: 2, broker: 4, brokerLogger: 8, clientMetrics: 16, group: 32 } as const;
export type ConfigResourceType = (typeof CONFIG_RESOURCE_TYPES)[keyof typeof CONFIG_RESOURCE_TYPES];

/** Where a broker can be reached. */
export interface Endpoint {
  /** The listener's name, `PLAINTEXT`. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Kafka's number of the security protocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL. */
  readonly securityProtocol: number;
}

/** The levels of a feature that a node supports. */
export interface FeatureRange {
  readonly name: string;
  readonly minSupportedVersion: number;
  readonly maxSupportedVersion: number;
}

/** Registers a broker, replacing any earlier registration of its id. */
export interface RegisterBrokerRecord {
  readonly kind: 'register-broker';
  readonly brokerId: NodeId;
  /** New at each start of the process. */
  readonly incarnationId: Uuid;
  readonly brokerEpoch: bigint;
  readonly endPoints: readonly Endpoint[];
  readonly features: readonly FeatureRange[];
  readonly rack: string | null;
  /** A fenced broker is hidden from clients and cannot lead partitions. */
  readonly fenced: boolean;
  readonly inControlledShutdown: boolean;
  readonly logDirs: readonly Uuid[];
}

/** Registers a controller (KIP-919), replacing any earlier registration of its id. It is never unregistered. */
export interface RegisterControllerRecord {
  readonly kind: 'register-controller';
  readonly controllerId: NodeId;
  /** New at each start of the process. */
  readonly incarnationId: Uuid;
  readonly endPoints: readonly Endpoint[];
  readonly features: readonly FeatureRange[];
}

/** Changes a broker's state; omitted fields stay. */
export interface BrokerRegistrationChangeRecord {
  readonly kind: 'broker-registration-change';
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  readonly fenced?: boolean;
  readonly inControlledShutdown?: boolean;
  /** The remaining online directories; never empty. */
  readonly logDirs?: readonly Uuid[];
}

/** Removes a broker permanently. */
export interface UnregisterBrokerRecord {
  readonly kind: 'unregister-broker';
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
}

/** Sets the cluster-wide level of a feature. 0 disables it. */
export interface FeatureLevelRecord {
  readonly kind: 'feature-level';
  readonly name: string;
  readonly featureLevel: number;
}

/** Records the first producer id that has not been allocated. */
export interface ProducerIdsRecord {
  readonly kind: 'producer-ids';
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  readonly nextProducerId: bigint;
}

/** Changes nothing; shows that the log is alive. */
export interface NoOpRecord {
  readonly kind: 'no-op';
}

/**
 * Every record of the metadata log. A new feature adds a kind here, a decision that writes it and a replay that reads
 * it.
 */
export type MetadataRecord =
  | TopicRecord
  | PartitionRecord
  | PartitionChangeRecord
  | ClearElrRecord
  | RemoveTopicRecord
  | ConfigRecord
  | RegisterBrokerRecord
  | RegisterControllerRecord
  | BrokerRegistrationChangeRecord
  | UnregisterBrokerRecord
  | FeatureLevelRecord
  | ProducerIdsRecord
  | AclRecord
  | RemoveAclRecord
  | ClientQuotaRecord
  | ScramRecord
  | NoOpRecord;
