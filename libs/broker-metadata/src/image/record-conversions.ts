import type { Uuid } from '@trunkline/kernel';
import type { BrokerImage, ControllerImage, PartitionImage } from './image.js';
import type {
  BrokerRegistrationChangeRecord,
  PartitionChangeRecord,
  PartitionRecord,
  RegisterBrokerRecord,
  RegisterControllerRecord,
} from '../records.js';

/** Converts a PartitionRecord to a partition image. */
export function partitionOf(record: PartitionRecord): PartitionImage {
  return {
    index: record.partitionId,
    replicas: record.replicas,
    isr: record.isr,
    removingReplicas: record.removingReplicas,
    addingReplicas: record.addingReplicas,
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
    directories: record.directories,
    elr: record.eligibleLeaderReplicas,
    lastKnownElr: record.lastKnownElr,
  };
}

/** Converts a partition image to a PartitionRecord. */
export function partitionRecordOf(topicId: Uuid, { index, elr, ...partition }: PartitionImage): PartitionRecord {
  return { kind: 'partition', topicId, partitionId: index, ...partition, eligibleLeaderReplicas: elr };
}

/** Applies a change. Every change increments the partition epoch, and one that names a leader also the leader epoch. */
export function changedPartition(partition: PartitionImage, change: PartitionChangeRecord): PartitionImage {
  return {
    index: partition.index,
    replicas: change.replicas ?? partition.replicas,
    isr: change.isr ?? partition.isr,
    removingReplicas: change.removingReplicas ?? partition.removingReplicas,
    addingReplicas: change.addingReplicas ?? partition.addingReplicas,
    leader: change.leader ?? partition.leader,
    leaderRecoveryState: change.leaderRecoveryState ?? partition.leaderRecoveryState,
    leaderEpoch: partition.leaderEpoch + (change.leader === undefined ? 0 : 1),
    partitionEpoch: partition.partitionEpoch + 1,
    directories: change.directories ?? partition.directories,
    elr: change.eligibleLeaderReplicas ?? partition.elr,
    lastKnownElr: change.lastKnownElr ?? partition.lastKnownElr,
  };
}

/** Applies a {@link ClearElrRecord}. Returns the same object if the partition is unaffected. */
export function withoutElr(partition: PartitionImage): PartitionImage {
  if (partition.elr.length === 0 || partition.isr.length === 0) return partition;
  return { ...partition, elr: [], partitionEpoch: partition.partitionEpoch + 1 };
}

/** Converts a registration record to a broker image. */
export function brokerOf(record: RegisterBrokerRecord): BrokerImage {
  return {
    id: record.brokerId,
    epoch: record.brokerEpoch,
    incarnationId: record.incarnationId,
    endPoints: record.endPoints,
    features: record.features,
    rack: record.rack,
    fenced: record.fenced,
    inControlledShutdown: record.inControlledShutdown,
    logDirs: record.logDirs,
  };
}

/** Converts a registration record to a controller image. */
export function controllerOf(record: RegisterControllerRecord): ControllerImage {
  const { controllerId: id, incarnationId, endPoints, features } = record;
  return { id, incarnationId, endPoints, features };
}

/** Applies a registration change to a broker image. */
export function changedBroker(broker: BrokerImage, change: BrokerRegistrationChangeRecord): BrokerImage {
  return {
    ...broker,
    fenced: change.fenced ?? broker.fenced,
    inControlledShutdown: change.inControlledShutdown ?? broker.inControlledShutdown,
    logDirs: change.logDirs ?? broker.logDirs,
  };
}
