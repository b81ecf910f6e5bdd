import { ApiError, type Decision, type NodeId } from '@trunkline/kernel';
import type { PartitionImage, TopicImage, TopicsImage } from '../../image/image.js';
import { PartitionChangeSet, type ReplicationState } from './partition-change-set.js';
import { isReassigning } from './reassignment-completion.js';
import type { MetadataRecord } from '../../records.js';
import { asRejection, type Outcome } from '../topics/topic-control.js';
import { checkedReplicas } from '../topics/topic-decisions.js';
import type { TopicPartitions } from './elections.js';

/** The target of one partition's reassignment (KIP-455). */
export interface ReassignPartition {
  readonly partitionIndex: number;
  /** The target replicas, preferred leader first. Null cancels the reassignment in progress. */
  readonly replicas: readonly number[] | null;
}

export interface AlterReassignments {
  /** Whether a partition may end with more or fewer replicas than it has (KIP-860). */
  readonly allowReplicationFactorChange: boolean;
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly ReassignPartition[] }[];
}

export interface ReassignmentOutcome extends Outcome {
  readonly topic: string;
  readonly partitionIndex: number;
}

/** A reassignment in progress. */
export interface OngoingReassignment {
  readonly topic: string;
  readonly partition: PartitionImage;
}

/** Starts, replaces and cancels reassignments, independently for each partition. */
export function alterReassignments(
  state: ReplicationState,
  { allowReplicationFactorChange, topics }: AlterReassignments,
): Decision<MetadataRecord, readonly ReassignmentOutcome[]> {
  const changeSet = new PartitionChangeSet(state);
  const alter = (name: string, { partitionIndex, replicas }: ReassignPartition): ApiError | undefined => {
    try {
      const topic = state.topics.byName(name);
      const partition = topic && changeSet.partition(topic, partitionIndex);
      if (topic === undefined || partition === undefined) {
        throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `There is no partition ${name}-${partitionIndex}`);
      }
      if (replicas === null) return cancelReassignment(changeSet, topic, partition);
      // The target may include brokers that are down. The reassignment waits for them.
      const target = checkedReplicas(replicas, state.brokers, partitionIndex, partition.replicas);
      if (!allowReplicationFactorChange) checkSameFactor(partition, target);
      startReassignment(changeSet, topic, partition, target);
      return undefined;
    } catch (reason) {
      return asRejection(reason);
    }
  };
  const response = topics.flatMap(({ topic, partitions }) =>
    partitions.map((update) => ({ topic, partitionIndex: update.partitionIndex, error: alter(topic, update) })),
  );
  return { records: changeSet.records, response };
}

/** Lists the reassignments in progress, for the given partitions or for all. Unknown partitions are omitted. */
export function listReassignments(
  topics: TopicsImage,
  requested: readonly TopicPartitions[] | undefined,
): readonly OngoingReassignment[] {
  const ongoing = (name: string, partitions: readonly (PartitionImage | undefined)[]): OngoingReassignment[] =>
    partitions.flatMap((partition) => {
      return partition !== undefined && isReassigning(partition) ? [{ topic: name, partition }] : [];
    });
  if (requested === undefined) return Array.from(topics).flatMap(({ name, partitions }) => ongoing(name, partitions));
  return requested.flatMap(({ topic, partitions }) => {
    const found = topics.byName(topic)?.partitions ?? [];
    return ongoing(
      topic,
      partitions.map((index) => found[index]),
    );
  });
}

/**
 * Starts a reassignment. Replicas that only an earlier one was adding are dropped, unless no other replica is in sync.
 */
function startReassignment(
  changeSet: PartitionChangeSet,
  topic: TopicImage,
  partition: PartitionImage,
  target: readonly NodeId[],
): void {
  const unwanted = partition.addingReplicas.filter((id) => !target.includes(id));
  const others = partition.isr.filter((id) => !unwanted.includes(id));
  const dropped = others.length > 0 || partition.isr.length === 0 ? unwanted : [];
  const staying = partition.replicas.filter((id) => !dropped.includes(id));
  const original = partition.replicas.filter((id) => !partition.addingReplicas.includes(id));
  const removingReplicas = staying.filter((id) => !target.includes(id));
  changeSet.change(topic, partition, {
    isr: partition.isr.filter((id) => !dropped.includes(id)),
    replicas: [...target, ...removingReplicas],
    removingReplicas,
    addingReplicas: target.filter((id) => !original.includes(id)),
    election: changeSet.electionOf(topic),
  });
}

function cancelReassignment(
  changeSet: PartitionChangeSet,
  topic: TopicImage,
  partition: PartitionImage,
): ApiError | undefined {
  const { replicas, addingReplicas, isr, elr } = partition;
  if (!isReassigning(partition)) {
    throw new ApiError(
      'NO_REASSIGNMENT_IN_PROGRESS',
      `${topic.name}-${partition.index} has no reassignment in progress`,
    );
  }
  const isOriginal = (id: NodeId): boolean => !addingReplicas.includes(id);
  const left = isr.filter(isOriginal);
  const losesRecords = left.length === 0 && isr.length > 0 && !elr.some(isOriginal);
  if (losesRecords && !changeSet.allowsUnclean(topic)) {
    const message = 'only the replicas being added are in sync, so cancelling would lose records';
    throw new ApiError('INVALID_REPLICA_ASSIGNMENT', `${topic.name}-${partition.index}: ${message}`);
  }
  changeSet.change(topic, partition, {
    isr: left,
    replicas: replicas.filter(isOriginal),
    removingReplicas: [],
    addingReplicas: [],
    election: changeSet.electionOf(topic),
  });
  return undefined;
}

function checkSameFactor(partition: PartitionImage, target: readonly NodeId[]): void {
  const { replicas, addingReplicas, removingReplicas } = partition;
  const goal = new Set([...replicas, ...addingReplicas].filter((id) => !removingReplicas.includes(id)));
  if (goal.size === target.length) return;
  const message = `The replication factor would change from ${goal.size} to ${target.length}, which was not allowed`;
  throw new ApiError('INVALID_REPLICATION_FACTOR', message);
}
