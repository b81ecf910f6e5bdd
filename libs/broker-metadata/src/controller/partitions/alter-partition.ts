import { ApiError, type Decision, type NodeId, type Uuid } from '@trunkline/kernel';
import type { Brokers } from '../nodes/brokers.js';
import { directoryIn, directoryOfNew, hasDirectory } from '../nodes/directories.js';
import type { PartitionImage, TopicImage } from '../../image/image.js';
import { PartitionChangeSet, type ReplicationState } from './partition-change-set.js';
import { LEADER_RECOVERY_STATES, type LeaderRecoveryState, type MetadataRecord } from '../../records.js';
import type { Outcome } from '../topics/topic-control.js';

/** A member of a proposed ISR. */
export interface IsrMember {
  readonly brokerId: NodeId;
  /** The broker epoch in which the replica caught up (KIP-903). -1n skips the check. */
  readonly brokerEpoch: bigint;
}

/** A leader's proposed ISR for one partition, with the epochs that the proposal is based on. */
export interface IsrProposal {
  readonly partitionIndex: number;
  readonly leaderEpoch: number;
  readonly newIsr: readonly IsrMember[];
  /** The raw number from the request. A value that is not a {@link LeaderRecoveryState} is rejected. */
  readonly leaderRecoveryState: number;
  readonly partitionEpoch: number;
}

export interface AlterPartitions {
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly IsrProposal[] }[];
}

/** `partition` is the resulting state, unless there is an `error`. */
export interface IsrOutcome extends Outcome {
  readonly partitionIndex: number;
  readonly partition: PartitionImage | undefined;
}

export interface AlterPartitionsAnswer {
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly IsrOutcome[] }[];
}

/**
 * Handles AlterPartition as a compare-and-set on the leader epoch, the partition epoch and the broker epochs of the
 * proposed members (KIP-497, KIP-841, KIP-903).
 */
export function alterPartitions(
  state: ReplicationState,
  { brokerId, brokerEpoch, topics }: AlterPartitions,
): Decision<MetadataRecord, AlterPartitionsAnswer> {
  state.brokers.require(brokerId, brokerEpoch);
  const changeSet = new PartitionChangeSet(state);
  const results = topics.map(({ topicId, partitions }) => {
    const topic = state.topics.byId(topicId);
    return { topicId, partitions: partitions.map((proposal) => alterOne(state, changeSet, topic, brokerId, proposal)) };
  });
  return { records: changeSet.records, response: { topics: results } };
}

function alterOne(
  state: ReplicationState,
  changeSet: PartitionChangeSet,
  topic: TopicImage | undefined,
  brokerId: NodeId,
  proposal: IsrProposal,
): IsrOutcome {
  const { partitionIndex } = proposal;
  const failure = (error: ApiError): IsrOutcome => ({ partitionIndex, partition: undefined, error });
  if (topic === undefined) return failure(new ApiError('UNKNOWN_TOPIC_ID', 'There is no topic with that id'));
  const partition = changeSet.partition(topic, partitionIndex);
  if (partition === undefined) {
    return failure(new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `${topic.name} has no partition ${partitionIndex}`));
  }
  const problem = validateProposal(partition, brokerId, proposal) ?? validateMembers(proposal, state.brokers);
  if (problem !== undefined) return failure(problem);
  const isr = proposal.newIsr.map((member) => member.brokerId);
  const record = changeSet.change(topic, partition, {
    isr,
    leaderRecoveryState: recoveryOf(proposal),
    directories: directoriesOfJoining(partition, isr, state.brokers),
    election: changeSet.electionOf(topic),
  });
  const after = changeSet.partition(topic, partitionIndex);
  if (record?.leader !== undefined && record.leader !== brokerId) {
    // The change completed a reassignment that removes the leader. As in Kafka, it is applied and also reported as an
    // error.
    return failure(new ApiError('NEW_LEADER_ELECTED', `broker ${record.leader} is the new leader`));
  }
  return { partitionIndex, error: undefined, partition: after };
}

function recoveryOf({ leaderRecoveryState }: IsrProposal): LeaderRecoveryState {
  const { recovered, recovering } = LEADER_RECOVERY_STATES;
  return leaderRecoveryState === recovering ? recovering : recovered;
}

/** Validates a proposal against the partition's current state. */
function validateProposal(partition: PartitionImage, brokerId: NodeId, proposal: IsrProposal): ApiError | undefined {
  const { leader, leaderEpoch, partitionEpoch, leaderRecoveryState, replicas } = partition;
  if (proposal.leaderEpoch > leaderEpoch || proposal.partitionEpoch > partitionEpoch) {
    return new ApiError(
      'NOT_CONTROLLER',
      'The leader has newer metadata than this node, which is no longer the active controller',
    );
  }
  if (proposal.leaderEpoch < leaderEpoch) {
    return new ApiError('FENCED_LEADER_EPOCH', `the leader epoch is ${leaderEpoch}, not ${proposal.leaderEpoch}`);
  }
  if (brokerId !== leader) return new ApiError('INVALID_REQUEST', `broker ${leader} is the leader, not ${brokerId}`);
  if (proposal.partitionEpoch < partitionEpoch) {
    const message = `the partition epoch is ${partitionEpoch}, not ${proposal.partitionEpoch}`;
    return new ApiError('INVALID_UPDATE_VERSION', message);
  }
  const isr = proposal.newIsr.map((member) => member.brokerId);
  if (isr.length === 0 || new Set(isr).size < isr.length || !isr.every((id) => replicas.includes(id))) {
    return new ApiError('INVALID_REQUEST', 'The ISR must contain only replicas of the partition, without duplicates');
  }
  if (!isr.includes(leader)) return new ApiError('INVALID_REQUEST', 'The ISR must contain the leader');
  const { recovered, recovering } = LEADER_RECOVERY_STATES;
  if (proposal.leaderRecoveryState === recovered) return undefined;
  if (proposal.leaderRecoveryState !== recovering) {
    return new ApiError('INVALID_REQUEST', `${proposal.leaderRecoveryState} is not a valid leader recovery state`);
  }
  if (isr.length > 1) {
    return new ApiError(
      'INVALID_REQUEST',
      'The ISR cannot grow while the leader is recovering from an unclean election',
    );
  }
  if (leaderRecoveryState === recovering) return undefined;
  return new ApiError('INVALID_REQUEST', 'A recovered leader cannot return to the recovering state');
}

/** Rejects members that are fenced, are shutting down, or have restarted since they caught up. */
function validateMembers({ newIsr }: IsrProposal, brokers: Brokers): ApiError | undefined {
  const problems = newIsr.flatMap(({ brokerId, brokerEpoch }) => {
    const broker = brokers.get(brokerId);
    if (broker === undefined) return [`${brokerId} is not registered`];
    if (broker.inControlledShutdown) return [`${brokerId} is shutting down`];
    if (broker.fenced) return [`${brokerId} is fenced`];
    if (brokerEpoch === -1n || brokerEpoch === broker.epoch) return [];
    return [`${brokerId} has epoch ${broker.epoch}, not ${brokerEpoch}`];
  });
  return problems.length === 0 ? undefined : new ApiError('INELIGIBLE_REPLICA', problems.join('; '));
}

/** A replica that joins the ISR has caught up in its current directory, so a replacement disk becomes its directory. */
function directoriesOfJoining(
  partition: PartitionImage,
  isr: readonly NodeId[],
  brokers: Brokers,
): ReadonlyMap<NodeId, Uuid> {
  const joining = isr.filter((id) => !partition.isr.includes(id));
  return new Map(
    joining.flatMap((id) => {
      const broker = brokers.get(id);
      if (broker === undefined || hasDirectory(broker, directoryIn(partition, id))) return [];
      return [[id, directoryOfNew(broker)] as const];
    }),
  );
}
