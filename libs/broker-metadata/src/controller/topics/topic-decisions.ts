import { ApiError, type NodeId, type Random, type Uuid } from '@trunkline/kernel';
import type { Brokers } from '../nodes/brokers.js';
import { directoryOfNew } from '../nodes/directories.js';
import type { BrokerImage, TopicImage } from '../../image/image.js';
import { NO_LEADER } from '../partitions/partition-changes.js';
import { placeReplicas, type Load } from './placement.js';
import { INTERNAL_TOPICS } from './topic-name.js';
import { LEADER_RECOVERY_STATES, type MetadataRecord, type PartitionRecord } from '../../records.js';

/** A topic to create. */
export interface NewTopic {
  readonly name: string;
  /** -1: the default. Must be -1 with `assignments`. */
  readonly partitionCount: number;
  /** -1: the default. Must be -1 with `assignments`. */
  readonly replicationFactor: number;
  /** The replicas of each partition for a manual assignment. Otherwise empty. */
  readonly assignments: readonly { readonly partitionIndex: number; readonly brokerIds: readonly number[] }[];
  /** In request order. A null value is rejected. */
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
}

/** The cluster state that replica placement needs. */
export interface PlacementContext {
  readonly brokers: Brokers;
  /** The brokers' current load. Placement adds the new partitions to it. */
  readonly load: Load;
  readonly random: Random;
}

/** Returns the replicas of each partition, either as assigned or chosen here. Throws the errors of CreateTopics. */
export function placementOf(
  topic: NewTopic,
  defaults: { readonly partitionCount: number; readonly replicationFactor: number },
  { brokers, load, random }: PlacementContext,
  partitionsLeft: number,
): readonly (readonly NodeId[])[] {
  if (topic.assignments.length > 0) return manualPlacement(topic, brokers);
  if (topic.replicationFactor < -1 || topic.replicationFactor === 0) {
    throw new ApiError('INVALID_REPLICATION_FACTOR', 'Replication factor must be 1 or more, or -1 for the default');
  }
  if (topic.partitionCount < -1 || topic.partitionCount === 0) {
    throw new ApiError('INVALID_PARTITIONS', 'Number of partitions must be 1 or more, or -1 for the default');
  }
  const partitionCount = topic.partitionCount === -1 ? defaults.partitionCount : topic.partitionCount;
  const replicationFactor = topic.replicationFactor === -1 ? defaults.replicationFactor : topic.replicationFactor;
  checkPartitionLimit(partitionCount, partitionsLeft);
  const isDefault = topic.replicationFactor === -1 || INTERNAL_TOPICS.has(topic.name);
  const candidates = isDefault ? withStoppedBrokers(brokers, replicationFactor) : brokers.usable;
  return placeReplicas({ brokers: candidates, load, existing: [], partitionCount, replicationFactor }, random);
}

/**
 * The usable brokers and, if they are too few, those that were shut down. Like a crashed broker, these get replicas
 * outside the ISR, so a rolling restart neither blocks a topic with the default factor nor leaves it fewer replicas.
 */
function withStoppedBrokers(brokers: Brokers, replicationFactor: number): readonly BrokerImage[] {
  const { usable } = brokers;
  if (usable.length === 0 || usable.length >= replicationFactor) return usable;
  const stopped = [...brokers].filter(
    ({ id, inControlledShutdown }) => inControlledShutdown && !brokers.isCordoned(id),
  );
  return [...usable, ...stopped.map((broker) => ({ ...broker, fenced: true }))];
}

/** Throws POLICY_VIOLATION when the cluster would hold more than `max.partitions`. */
export function checkPartitionLimit(requested: number, left: number): void {
  if (requested <= left) return;
  throw new ApiError(
    'POLICY_VIOLATION',
    `${requested} more partitions would exceed max.partitions; ${Math.max(left, 0)} are left`,
  );
}

function manualPlacement(topic: NewTopic, brokers: Brokers): readonly (readonly NodeId[])[] {
  if (topic.replicationFactor !== -1) {
    throw new ApiError('INVALID_REQUEST', 'The replication factor must be -1 if replicas are assigned manually');
  }
  if (topic.partitionCount !== -1) {
    throw new ApiError('INVALID_REQUEST', 'The number of partitions must be -1 if replicas are assigned manually');
  }
  const byIndex = new Map(topic.assignments.map(({ partitionIndex, brokerIds }) => [partitionIndex, brokerIds]));
  if (byIndex.size < topic.assignments.length) {
    throw new ApiError('INVALID_REPLICA_ASSIGNMENT', 'A partition is assigned twice');
  }
  const rows = Array.from({ length: byIndex.size }, (_, index) => byIndex.get(index));
  const placement = rows.map((brokerIds, index) => {
    if (brokerIds !== undefined) return checkedReplicas(brokerIds, brokers, index);
    throw new ApiError(
      'INVALID_REPLICA_ASSIGNMENT',
      `Partitions must be numbered from 0 without gaps; ${index} is missing`,
    );
  });
  checkReplicationFactor(placement, placement[0]?.length ?? 0);
  return placement;
}

/** Throws INVALID_REPLICA_ASSIGNMENT unless each partition has `factor` replicas. */
export function checkReplicationFactor(placement: readonly (readonly NodeId[])[], factor: number): void {
  const uneven = placement.findIndex(({ length }) => length !== factor);
  if (uneven === -1) return;
  throw new ApiError(
    'INVALID_REPLICA_ASSIGNMENT',
    `All partitions must have ${factor} replicas; assignment ${uneven} has ${placement[uneven]?.length}`,
  );
}

/**
 * Validates the manually assigned replicas of a partition. Throws INVALID_REPLICA_ASSIGNMENT.
 *
 * @param current The replicas of an existing partition. They may be cordoned, and its new ones may all be down.
 */
export function checkedReplicas(
  brokerIds: readonly number[],
  brokers: Brokers,
  index: number,
  current?: readonly NodeId[],
): readonly NodeId[] {
  const reject = (message: string): ApiError =>
    new ApiError('INVALID_REPLICA_ASSIGNMENT', `Partition ${index}: ${message}`);
  if (brokerIds.length === 0) throw reject('the list of replicas is empty');
  if (new Set(brokerIds).size < brokerIds.length) throw reject('a broker is listed more than once');
  const found = brokerIds.map((id) => {
    const broker = brokers.get(id as NodeId);
    if (broker === undefined) throw reject(`there is no broker ${id}`);
    if (brokers.isCordoned(broker.id) && current?.includes(broker.id) !== true)
      throw reject(`broker ${id} is cordoned`);
    return broker;
  });
  if (current === undefined && !found.some(({ id }) => brokers.isActive(id))) throw reject('none of its brokers is up');
  return found.map(({ id }) => id);
}

/** The records of new partitions, from index `first`. */
export function partitionRecords(
  topicId: Uuid,
  first: number,
  placement: readonly (readonly NodeId[])[],
  brokers: Brokers,
): readonly PartitionRecord[] {
  return placement.map((replicas, position) => {
    const alive = replicas.filter((id) => brokers.isActive(id));
    const [leader = NO_LEADER] = alive;
    return {
      kind: 'partition',
      topicId,
      partitionId: first + position,
      replicas,
      isr: alive,
      removingReplicas: [],
      addingReplicas: [],
      leader,
      leaderRecoveryState: LEADER_RECOVERY_STATES.recovered,
      leaderEpoch: 0,
      partitionEpoch: 0,
      directories: replicas.map((id) => directoryOfNew(brokers.get(id))),
      eligibleLeaderReplicas: [],
      lastKnownElr: [],
    };
  });
}

/** Returns the records that create a topic. */
export function topicRecords(
  name: string,
  topicId: Uuid,
  placement: readonly (readonly NodeId[])[],
  brokers: Brokers,
): readonly MetadataRecord[] {
  return [{ kind: 'topic', name, topicId }, ...partitionRecords(topicId, 0, placement, brokers)];
}

/** Returns the replication factor of an existing topic, which its new partitions must match. */
export function replicationFactorOf(topic: TopicImage): number {
  return topic.partitions[0]?.replicas.length ?? 1;
}
