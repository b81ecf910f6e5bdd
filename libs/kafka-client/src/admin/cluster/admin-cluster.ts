import type { Uuid } from '@trunkline/kernel';
import { AddRaftVoter, RemoveRaftVoter, UnregisterBroker } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import type { CallOptions, ChangeOptions } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import {
  type ClusterDescription,
  type DescribeClusterOptions,
  type QuorumDescription,
  describeCluster,
  describeQuorum,
} from './cluster-descriptions.js';
import { type FeatureDescription, type FeatureUpdate, describeFeatures, updateFeatures } from './features.js';
import type { TopicPartitionReplica } from '../core/keys.js';
import {
  type DescribeLogDirsOptions,
  type LogDir,
  type ReplicaMove,
  alterReplicaLogDirs,
  describeLogDirs,
} from './log-dirs.js';
import type { Outcomes } from '../core/outcome.js';
import { executeOne } from '../core/execute.js';
import {
  type ElectionType,
  type OngoingReassignment,
  type ReassignOptions,
  type Reassignment,
  alterReassignments,
  electLeaders,
  listReassignments,
} from './placement.js';
import { liveBrokers, toController } from '../core/routes.js';

/** A voter to add to or remove from the metadata quorum. */
export interface RaftVoter {
  readonly nodeId: number;
  /** The ID of the node's metadata log directory: `directory.id` in its meta.properties. */
  readonly directoryId: Uuid;
  /** If set, a different cluster rejects the request with INCONSISTENT_CLUSTER_ID. Default: not checked. */
  readonly clusterId?: string;
}

export interface NewRaftVoter extends RaftVoter {
  /** The controller listeners through which the other voters reach it. */
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number }[];
}

/** Manages brokers, the metadata quorum, features and partition placement. */
export class AdminCluster {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  async describe(options: DescribeClusterOptions = {}): Promise<ClusterDescription> {
    return describeCluster(new AdminCall(this.#scope, options), options);
  }

  /** Describes the leader, voters and observers of the metadata quorum. Requires KRaft and Kafka 3.3. */
  async describeQuorum(options: CallOptions = {}): Promise<QuorumDescription> {
    return describeQuorum(new AdminCall(this.#scope, options));
  }

  /** Returns the finalized features and those that the responding broker supports. Empty before Kafka 2.7. */
  async describeFeatures(options: CallOptions = {}): Promise<FeatureDescription> {
    return describeFeatures(new AdminCall(this.#scope, options));
  }

  /** Upgrades or downgrades features atomically. */
  async updateFeatures(
    updates: readonly FeatureUpdate[],
    options: ChangeOptions = {},
  ): Promise<Outcomes<string, void>> {
    return updateFeatures(new AdminCall(this.#scope, options), updates, options);
  }

  /** Describes the log directories of the given brokers. Default: all live brokers. */
  async describeLogDirs(
    nodeIds?: readonly number[],
    options: DescribeLogDirsOptions = {},
  ): Promise<Outcomes<number, readonly LogDir[]>> {
    const call = new AdminCall(this.#scope, options);
    return describeLogDirs(call, nodeIds ?? (await liveBrokers(call)), options);
  }

  /** Starts moving replicas between their broker's log directories. `describeLogDirs` shows the progress. */
  async alterReplicaLogDirs(
    moves: readonly ReplicaMove[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartitionReplica, void>> {
    return alterReplicaLogDirs(new AdminCall(this.#scope, options), moves);
  }

  /** Elects leaders for the given partitions, or for all. ELECTION_NOT_NEEDED means the replica already leads. */
  async electLeaders(
    type: ElectionType,
    partitions?: readonly TopicPartition[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartition, void>> {
    return electLeaders(new AdminCall(this.#scope, options), type, partitions);
  }

  /** Starts or cancels partition reassignments. */
  async alterReassignments(
    moves: readonly Reassignment[],
    options: ReassignOptions = {},
  ): Promise<Outcomes<TopicPartition, void>> {
    return alterReassignments(new AdminCall(this.#scope, options), moves, options);
  }

  /** Lists the reassignments in progress for the given partitions, or for all. */
  async listReassignments(
    partitions?: readonly TopicPartition[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartition, OngoingReassignment>> {
    return listReassignments(new AdminCall(this.#scope, options), partitions);
  }

  /**
   * Unregisters a permanently removed broker. Fails with BROKER_ID_NOT_REGISTERED, or INVALID_REQUEST if it is alive.
   */
  async unregisterBroker(nodeId: number, options: CallOptions = {}): Promise<void> {
    const call = new AdminCall(this.#scope, options);
    return executeOne(call, `broker ${nodeId}`, toController(call), async (target) => {
      const { body } = await call.request(target, UnregisterBroker, { brokerId: nodeId });
      KafkaError.check(body.errorCode, `broker ${nodeId}`, body.errorMessage);
    });
  }

  /** Adds a voter to the metadata quorum (KIP-853). Fails with DUPLICATE_VOTER if it exists. Requires Kafka 3.9. */
  async addRaftVoter(voter: NewRaftVoter, options: CallOptions = {}): Promise<void> {
    const call = new AdminCall(this.#scope, options);
    const about = `voter ${voter.nodeId}`;
    return executeOne(call, about, toController(call), async (target) => {
      const { body } = await call.request(target, AddRaftVoter, {
        clusterId: voter.clusterId ?? null,
        timeoutMs: call.requestTimeoutMs,
        voterId: voter.nodeId,
        voterDirectoryId: voter.directoryId,
        listeners: voter.listeners,
      });
      KafkaError.check(body.errorCode, about, body.errorMessage);
    });
  }

  /** Removes a voter from the metadata quorum (KIP-853). Fails with VOTER_NOT_FOUND if absent. Requires Kafka 3.9. */
  async removeRaftVoter(voter: RaftVoter, options: CallOptions = {}): Promise<void> {
    const call = new AdminCall(this.#scope, options);
    const about = `voter ${voter.nodeId}`;
    return executeOne(call, about, toController(call), async (target) => {
      const { body } = await call.request(target, RemoveRaftVoter, {
        clusterId: voter.clusterId ?? null,
        voterId: voter.nodeId,
        voterDirectoryId: voter.directoryId,
      });
      KafkaError.check(body.errorCode, about, body.errorMessage);
    });
  }
}
