import type { Clock } from '@trunkline/kernel';
import type { LogCleanerStats, LogCleaner } from '@trunkline/broker-log';
import { topicConfigText, type MetadataManager, type QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { Authorizer } from '../authorization/authorizer.js';
import type { CallRouters } from '../calls/call-routers.js';
import type { CallStats } from '../calls/call-stats.js';
import type { BrokerConfig } from '../config/broker-config.js';
import type { JobStoreStats, JobQueues } from '../jobs/job-queues.js';
import type { ThrottleStats, ClientQuotas } from '../quotas/client-quotas.js';
import { unreachableVoters } from '../quorum/voter-liveness.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { LateTransactions } from '../replica/transactions/late-transactions.js';
import type { TransactionCoordinator } from '../transactions/transaction-coordinator.js';
import type { TransactionStats } from '../transactions/transaction-stats.js';
import type { ShareStats, Shares } from '../share/shares.js';
import { type DiskStats, type DiskStatsDependencies, diskStats } from './disk-stats.js';
import { type PartitionStats, partitionStats } from './partition-stats.js';
import { type TooFewReplicas, topicsWithTooFewReplicas } from './too-few-replicas.js';

interface Dependencies extends DiskStatsDependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly authorizer?: Authorizer;
  readonly quotas?: ClientQuotas;
  readonly quorum: QuorumMetadataLog | undefined;
  readonly cleaner?: LogCleaner;
  readonly replicas: ReplicaManager;
  readonly lateTransactions: LateTransactions;
  readonly shares: Shares;
  readonly jobs: JobQueues;
  readonly calls: CallRouters;
  readonly transactions: TransactionCoordinator;
}

/** The state of the metadata quorum, as this node sees it. */
export interface QuorumStats {
  /** -1 if unknown. */
  readonly leaderId: number;
  readonly epoch: number;
  readonly highWatermark: number;
  readonly logEndOffset: number;
  /** The records that each voter lacks, by node id. Only the leader knows them. */
  readonly lagOfVoters: ReadonlyMap<number, number>;
  /** Whether this node is in contact with an active controller. Otherwise its metadata may be outdated. */
  readonly hasQuorum?: boolean;
  /** The voters that do not fetch. Only the leader knows them. */
  readonly unreachableVoters?: number;
}

/** A snapshot of a node and its cluster. Counters are in `BrokerMetrics`. */
export interface BrokerStats {
  readonly partitions: PartitionStats;
  /** Replicas of this node whose log cannot be used. */
  readonly offlineReplicas: number;
  /** Replicas of this node whose log has not been opened since the start. */
  readonly unopenedReplicas?: number;
  /** Replicas of this node in which a read has found damaged records. */
  readonly damagedReplicas: number;
  /** The largest lag of a follower on this node behind its leader's high watermark, in records. */
  readonly followerLagMax: number;
  /** Led partitions with a transaction that has outlived `transaction.max.timeout.ms` by five minutes. */
  readonly lateTransactions?: number;
  /** The largest distance of a led partition's last stable offset from its high watermark, in records. */
  readonly lastStableOffsetLagMax?: number;
  readonly tooFewReplicas?: TooFewReplicas;
  readonly disks?: DiskStats;
  readonly shares?: ShareStats;
  readonly jobs?: JobStoreStats;
  readonly calls?: CallStats;
  readonly acls?: number;
  /** Denials by the authorizer since startup. */
  readonly accessDenials?: number;
  readonly throttles?: ThrottleStats | undefined;
  readonly isActiveController: boolean;
  readonly activeBrokers: number;
  readonly fencedBrokers: number;
  /** All metadata records below this offset have been applied. */
  readonly metadataOffset: number;
  readonly quorum: QuorumStats;
  readonly cleaner?: LogCleanerStats | undefined;
  /** The transactions that this node coordinates. */
  readonly transactions?: TransactionStats;
}

/** Visits every partition, so it is meant for scrapes and not for requests. */
export function collectStats(components: Dependencies): BrokerStats {
  const { metadata, config } = components;
  const { image } = metadata;
  const minIsrOf = (topic: string): number =>
    Number(topicConfigText(image.configs, config.statics, topic, 'min.insync.replicas') ?? 1);
  const brokers = [...image.brokers.values()];
  const fencedBrokers = brokers.filter(({ fenced }) => fenced).length;
  return {
    partitions: partitionStats(image.topics, config.nodeId, minIsrOf),
    ...replicaStats(components),
    ...transactionStats(components),
    tooFewReplicas: topicsWithTooFewReplicas(image),
    disks: diskStats(components),
    shares: components.shares.stats(),
    jobs: components.jobs.stats(),
    calls: components.calls.stats(),
    acls: image.acls?.size ?? 0,
    accessDenials: components.authorizer?.audit.denials ?? 0,
    throttles: components.quotas?.stats,
    isActiveController: metadata.role.isActive,
    activeBrokers: brokers.length - fencedBrokers,
    fencedBrokers,
    metadataOffset: image.endOffset,
    quorum: quorumStats(components),
    cleaner: components.cleaner?.stats,
    transactions: components.transactions.stats(),
  };
}

function replicaStats({
  replicas,
}: Dependencies): Pick<BrokerStats, 'offlineReplicas' | 'unopenedReplicas' | 'damagedReplicas' | 'followerLagMax'> {
  let [damagedReplicas, followerLagMax] = [0, 0];
  for (const { log, ended, follower } of replicas.partitions()) {
    if (log.isDamaged === true) damagedReplicas += 1;
    if (ended?.code !== 'KAFKA_STORAGE_ERROR') followerLagMax = Math.max(followerLagMax, follower?.lag ?? 0);
  }
  return {
    offlineReplicas: replicas.offlineCount(),
    unopenedReplicas: replicas.unopenedCount,
    damagedReplicas,
    followerLagMax,
  };
}

function transactionStats({
  replicas,
  lateTransactions,
}: Dependencies): Pick<BrokerStats, 'lateTransactions' | 'lastStableOffsetLagMax'> {
  let lastStableOffsetLagMax = 0;
  for (const { isLeader, highWatermark, lastStableOffset } of replicas.partitions()) {
    if (isLeader) lastStableOffsetLagMax = Math.max(lastStableOffsetLagMax, highWatermark - lastStableOffset);
  }
  return { lateTransactions: lateTransactions.find().length, lastStableOffsetLagMax };
}

/** A single node has no quorum, and reports its own metadata log. */
function quorumStats(components: Dependencies): QuorumStats {
  const { quorum, metadata, config } = components;
  if (quorum === undefined) {
    const { endOffset } = metadata.image;
    const { epoch } = metadata.role;
    const lagOfVoters = new Map([[config.nodeId, 0]]);
    return { leaderId: config.nodeId, epoch, highWatermark: endOffset, logEndOffset: endOffset, lagOfVoters };
  }
  const { leaderId = -1, epoch, highWatermark, logEndOffset, voterProgress, hasQuorum } = quorum.status;
  const lagOf = (end: number | undefined): number => Math.max(0, logEndOffset - (end ?? 0));
  const lagOfVoters = new Map(voterProgress.map((voter) => [voter.id, lagOf(voter.logEndOffset)]));
  const contact = { hasQuorum, unreachableVoters: unreachableVoters(components).length };
  return { leaderId, epoch, highWatermark, logEndOffset, lagOfVoters, ...contact };
}
