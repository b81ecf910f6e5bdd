import type { Uuid } from '@trunkline/kernel';
import { type Decoded, DescribeCluster, DescribeQuorum, Metadata } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import { type AclOperation, operationsOf } from '../security/acl-enums.js';
import type { CallOptions } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { unlessZeroId, unlessNegative, toSafeInteger, toOptionalInteger } from '../core/numbers.js';
import { executeOne } from '../core/execute.js';
import { toAnyBroker } from '../core/routes.js';

export interface BrokerDescription {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | undefined;
  /** Whether the broker is registered but fenced. False if that is not reported. */
  readonly isFenced: boolean;
}

export interface ClusterDescription {
  readonly clusterId: string | undefined;
  /** The node that accepts controller requests, if any. With KRaft this is an arbitrary broker, which forwards them. */
  readonly controllerId: number | undefined;
  readonly brokers: readonly BrokerDescription[];
  /** The caller's permitted operations on the cluster; undefined unless requested. */
  readonly authorizedOperations: readonly AclOperation[] | undefined;
}

export interface DescribeClusterOptions extends CallOptions {
  /** Includes fenced brokers. Requires Kafka 4.0. Default: false. */
  readonly includeFencedBrokers?: boolean;
  readonly includeAuthorizedOperations?: boolean;
}

const WITH_FENCED = 2;

/** Uses DescribeCluster, and falls back to Metadata before Kafka 2.8. */
export function describeCluster(call: AdminCall, options: DescribeClusterOptions): Promise<ClusterDescription> {
  const { includeFencedBrokers = false, includeAuthorizedOperations = false } = options;
  return executeOne(call, 'the cluster', toAnyBroker, async (target) => {
    try {
      const { body } = await call.request(
        target,
        DescribeCluster,
        (version) => ({
          includeClusterAuthorizedOperations: includeAuthorizedOperations,
          ...(version >= WITH_FENCED && { includeFencedBrokers }),
        }),
        { versionMin: includeFencedBrokers ? WITH_FENCED : 0 },
      );
      KafkaError.check(body.errorCode, 'the cluster', body.errorMessage);
      return {
        clusterId: body.clusterId,
        controllerId: unlessNegative(body.controllerId),
        brokers: body.brokers.map(({ brokerId, host, port, rack, isFenced }) => ({
          nodeId: brokerId,
          host,
          port,
          rack: rack ?? undefined,
          isFenced,
        })),
        authorizedOperations: includeAuthorizedOperations ? operationsOf(body.clusterAuthorizedOperations) : undefined,
      };
    } catch (reason) {
      const old = reason instanceof KafkaError && reason.is('UNSUPPORTED_BROKER') && !includeFencedBrokers;
      if (!old) throw reason;
    }
    const { body } = await call.request(target, Metadata, (version) => ({
      topics: [],
      ...(version >= 8 && version <= 10 && { includeClusterAuthorizedOperations: includeAuthorizedOperations }),
    }));
    return {
      clusterId: body.clusterId ?? undefined,
      controllerId: unlessNegative(body.controllerId),
      brokers: body.brokers.map((broker) => ({ ...broker, rack: broker.rack ?? undefined, isFenced: false })),
      authorizedOperations: operationsOf(body.clusterAuthorizedOperations),
    };
  });
}

/** A voter or observer of the metadata quorum and its replication progress. */
export interface QuorumReplica {
  readonly nodeId: number;
  /** Undefined before Kafka 3.9. */
  readonly directoryId: Uuid | undefined;
  readonly logEndOffset: number;
  /** The time of its last fetch, in epoch milliseconds. Undefined if unknown, and for the leader. */
  readonly lastFetchMs: number | undefined;
  readonly lastCaughtUpMs: number | undefined;
}

export interface QuorumNode {
  readonly nodeId: number;
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number }[];
}

export interface QuorumDescription {
  readonly leaderId: number | undefined;
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  readonly voters: readonly QuorumReplica[];
  readonly observers: readonly QuorumReplica[];
  /** The voters' addresses. Empty before Kafka 3.9. */
  readonly nodes: readonly QuorumNode[];
}

const METADATA_LOG = '__cluster_metadata';

export function describeQuorum(call: AdminCall): Promise<QuorumDescription> {
  const request = { topics: [{ topicName: METADATA_LOG, partitions: [{ partitionIndex: 0 }] }] };
  return executeOne(call, 'the metadata quorum', toAnyBroker, async (target) => {
    const { body } = await call.request(target, DescribeQuorum, request);
    KafkaError.check(body.errorCode, 'the metadata quorum', body.errorMessage);
    const found = body.topics.find(({ topicName }) => topicName === METADATA_LOG)?.partitions[0];
    if (found === undefined)
      throw new KafkaError('PROTOCOL_VIOLATION', 'the DescribeQuorum response does not include the metadata partition');
    KafkaError.check(found.errorCode, 'the metadata quorum', found.errorMessage);
    return {
      leaderId: unlessNegative(found.leaderId),
      leaderEpoch: found.leaderEpoch,
      highWatermark: toSafeInteger(found.highWatermark, 'the high watermark'),
      voters: found.currentVoters.map(quorumReplica),
      observers: found.observers.map(quorumReplica),
      nodes: body.nodes,
    };
  });
}

type Replica = Decoded<typeof DescribeQuorum.response>['topics'][number]['partitions'][number]['observers'][number];

function quorumReplica(replica: Replica): QuorumReplica {
  return {
    nodeId: replica.replicaId,
    directoryId: unlessZeroId(replica.replicaDirectoryId),
    logEndOffset: toSafeInteger(replica.logEndOffset, 'the log end offset'),
    lastFetchMs: toOptionalInteger(replica.lastFetchTimestamp, 'the last fetch timestamp'),
    lastCaughtUpMs: toOptionalInteger(replica.lastCaughtUpTimestamp, 'the last caught-up timestamp'),
  };
}
