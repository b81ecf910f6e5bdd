import { ApiError, type Decision, type NodeId } from '@trunkline/kernel';
import type { PartitionImage, TopicImage } from '../../image/image.js';
import type { LivenessContext } from '../nodes/broker-registration.js';
import { directoryIn, directoryOfNew, hasDirectory, RESERVED_DIRECTORIES } from '../nodes/directories.js';
import { type ComparedReplica, compareLogs, type ComparisonResult } from './log-comparison.js';
import { bestFirst, type ReplicaLog, type ReplicaLogs, UNKNOWN_LOG } from './replica-logs.js';
import type { Demotions } from './demotions.js';
import { NO_LEADER, type Election } from './partition-changes.js';
import { PartitionChangeSet, type ReplicationState } from './partition-change-set.js';
import type { MetadataRecord } from '../../records.js';
import type { Outcome } from '../topics/topic-control.js';

const NO_LOGS: ReplicaLogs = () => [];

/** Partitions of a topic, by their indexes. */
export interface TopicPartitions {
  readonly topic: string;
  readonly partitions: readonly number[];
}

/** An ElectLeaders request (KIP-460): elect the preferred replicas, or any replica for leaderless partitions. */
export interface ElectLeaders {
  readonly type: 'preferred' | 'unclean';
  /** Undefined selects all partitions. */
  readonly partitions: readonly TopicPartitions[] | undefined;
  /** For an unclean election. Replicas without a log here come last, in the order of the assignment. */
  readonly logs?: ReplicaLogs | undefined;
}

export interface ElectionOutcome extends Outcome {
  readonly topic: string;
  readonly partitionIndex: number;
}

/**
 * Elects leaders, independently for each partition. A request for all partitions omits those that need no election from
 * the response. A replica whose disk was replaced has no records, so it is elected only if an unclean election names
 * its partition explicitly.
 */
export function electLeaders(
  state: ReplicationState,
  { type, partitions, logs = NO_LOGS }: ElectLeaders,
  demoted: Demotions,
): Decision<MetadataRecord, readonly ElectionOutcome[]> {
  const changeSet = new PartitionChangeSet(state);
  const requested = partitions ?? Array.from(state.topics, everyPartition);
  const election = type === 'unclean' && partitions !== undefined ? 'any' : type;
  const outcomes = requested.flatMap(({ topic, partitions: indexes }) =>
    indexes.map((partitionIndex) => {
      const error = electOne(
        changeSet,
        state.topics.byName(topic),
        { topic, partitionIndex },
        { election, demoted, logs },
      );
      return { topic, partitionIndex, error };
    }),
  );
  const response =
    partitions === undefined ? outcomes.filter(({ error }) => error?.code !== 'ELECTION_NOT_NEEDED') : outcomes;
  return { records: changeSet.records, response };
}

/**
 * Returns leadership to at most `electionsMax` preferred replicas that are in sync and not demoted. The response is
 * true if the limit was reached. With `auto.leader.rebalance.enable` it runs every
 * `leader.imbalance.check.interval.seconds`.
 */
export function balanceLeaders(
  state: ReplicationState,
  electionsMax: number,
  demoted: Demotions,
): Decision<MetadataRecord, boolean> {
  return electWhere(state, electionsMax, (changeSet, topic, partition) => {
    const [preferred] = partition.replicas;
    if (partition.leader === preferred || preferred === undefined || !partition.isr.includes(preferred)) return;
    if (!demoted.has(preferred)) changeSet.change(topic, partition, { election: 'preferred' });
  });
}

/**
 * Elects leaders for at most `electionsMax` leaderless partitions: the replica that a comparison of their logs chooses,
 * or else the best one if the topic allows unclean elections. Without `logs`, the last known leader is trusted. The
 * response is true if the limit was reached.
 */
export function electByLogs(
  state: ReplicationState,
  electionsMax: number,
  logs: ReplicaLogs | undefined,
  context?: LivenessContext,
): Decision<MetadataRecord, boolean> {
  return electWhere(state, electionsMax, (changeSet, topic, partition) => {
    if (partition.leader !== NO_LEADER) return;
    const described = logs?.(topic.id, partition.index);
    const replicas = partition.replicas.map((id) => comparedReplica(state, partition, id, described, context));
    const result = compareLogs({
      partition,
      replicas,
      minIsr: changeSet.minIsrOf(topic),
      syncs: changeSet.syncs(topic),
      allowsUnclean: changeSet.allowsUnclean(topic),
    });
    if (result !== undefined) return applyComparison(state, changeSet, topic, partition, result);
    const ranking = rankingOf(replicas.flatMap(({ copy, log }) => (copy === 'replaced' ? [] : (log ?? []))));
    if (changeSet.allowsUnclean(topic) && (logs === undefined || ranking.length > 0)) {
      changeSet.change(topic, partition, { election: 'unclean', ranking });
    }
  });
}

function applyComparison(
  { brokers }: ReplicationState,
  changeSet: PartitionChangeSet,
  topic: TopicImage,
  partition: PartitionImage,
  { leader, completeness }: ComparisonResult,
): void {
  const isLost = directoryIn(partition, leader) === RESERVED_DIRECTORIES.lost;
  const directories = new Map(isLost ? [[leader, directoryOfNew(brokers.get(leader))]] : []);
  changeSet.change(topic, partition, completeness === 'proven' ? { isr: [leader], directories } : { chosen: leader });
  if (completeness === 'doubtful') changeSet.recordLoss(topic, partition);
}

function comparedReplica(
  { brokers }: ReplicationState,
  partition: PartitionImage,
  id: NodeId,
  logs: readonly ReplicaLog[] | undefined,
  context: LivenessContext | undefined,
): ComparedReplica {
  const broker = brokers.get(id);
  const directory = directoryIn(partition, id);
  const hasDisk = broker === undefined || hasDirectory(broker, directory);
  const copy = directory === RESERVED_DIRECTORIES.lost ? 'lost' : hasDisk ? 'intact' : 'replaced';
  if (broker === undefined || !brokers.isActive(id)) {
    return { id, copy, broker: context?.liveness.presence(id, context.nowMs) ?? 'down', log: undefined };
  }
  // A description from an earlier run of the broker is outdated.
  const log = logs?.find(({ brokerId, brokerEpoch }) => brokerId === id && brokerEpoch === broker.epoch);
  return { id, copy, broker: 'active', log: logs ? log : { ...UNKNOWN_LOG, brokerId: id, brokerEpoch: broker.epoch } };
}

function rankingOf(logs: readonly ReplicaLog[]): readonly NodeId[] {
  return bestFirst(logs).map(({ brokerId }) => brokerId);
}

function electWhere(
  state: ReplicationState,
  electionsMax: number,
  elect: (changeSet: PartitionChangeSet, topic: TopicImage, partition: PartitionImage) => void,
): Decision<MetadataRecord, boolean> {
  const changeSet = new PartitionChangeSet(state);
  for (const [topic, partition] of changeSet.partitions()) {
    if (changeSet.records.length >= electionsMax) break;
    elect(changeSet, topic, partition);
  }
  return { records: changeSet.records, response: changeSet.records.length >= electionsMax };
}

function electOne(
  changeSet: PartitionChangeSet,
  topic: TopicImage | undefined,
  requested: { readonly topic: string; readonly partitionIndex: number },
  { election, demoted, logs }: { readonly election: Election; readonly demoted: Demotions; readonly logs: ReplicaLogs },
): ApiError | undefined {
  const partition = topic && changeSet.partition(topic, requested.partitionIndex);
  if (topic === undefined || partition === undefined) {
    const message = `There is no partition ${requested.topic}-${requested.partitionIndex}`;
    return new ApiError('UNKNOWN_TOPIC_OR_PARTITION', message);
  }
  const { leader, replicas } = partition;
  if (election === 'preferred' ? leader === replicas[0] : leader !== NO_LEADER) {
    return new ApiError('ELECTION_NOT_NEEDED', `broker ${leader} is already the leader`);
  }
  const demotion = election === 'preferred' ? demoted.get(replicas[0] ?? NO_LEADER) : undefined;
  if (demotion !== undefined) {
    return new ApiError('PREFERRED_LEADER_NOT_AVAILABLE', `broker ${replicas[0]} is demoted: ${demotion}`);
  }
  const ranking = rankingOf(logs(topic.id, partition.index));
  if (changeSet.change(topic, partition, { election, ranking }) !== undefined) return undefined;
  if (election === 'preferred') return new ApiError('PREFERRED_LEADER_NOT_AVAILABLE', notReady(replicas[0]));
  return new ApiError(
    'ELIGIBLE_LEADERS_NOT_AVAILABLE',
    `none of its replicas is online with its data: ${replicas.join()}`,
  );
}

function notReady(preferred: NodeId | undefined): string {
  return `broker ${preferred} is not online and in sync`;
}

function everyPartition({ name, partitions }: TopicImage): TopicPartitions {
  return { topic: name, partitions: partitions.map(({ index }) => index) };
}
