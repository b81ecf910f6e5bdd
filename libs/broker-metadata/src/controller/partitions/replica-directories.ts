import { ApiError, type Decision, type NodeId, type Uuid } from '@trunkline/kernel';
import { directoryIn, hasDirectory, RESERVED_DIRECTORIES } from '../nodes/directories.js';
import type { BrokerImage, TopicImage } from '../../image/image.js';
import { PartitionChangeSet, type ReplicationState } from './partition-change-set.js';
import type { MetadataRecord } from '../../records.js';
import type { Outcome } from '../topics/topic-control.js';

/** A broker's report of the directories that hold its replicas (KIP-858). */
export interface AssignReplicasToDirs {
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  readonly directories: readonly {
    readonly id: Uuid;
    readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[];
  }[];
}

export interface AssignedReplica extends Outcome {
  readonly directoryId: Uuid;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

/** Records the directories of replicas. A replica in a failed directory leaves its ISR. Throws STALE_BROKER_EPOCH. */
export function assignReplicasToDirs(
  state: ReplicationState,
  { brokerId, brokerEpoch, directories }: AssignReplicasToDirs,
): Decision<MetadataRecord, readonly AssignedReplica[]> {
  const broker = state.brokers.require(brokerId, brokerEpoch);
  const changeSet = new PartitionChangeSet(state);
  const response = directories.flatMap(({ id, topics }) =>
    topics.flatMap(({ topicId, partitions }) =>
      partitions.map((partitionIndex): AssignedReplica => {
        const error = assign(changeSet, state.topics.byId(topicId), partitionIndex, broker, id);
        return { directoryId: id, topicId, partitionIndex, error };
      }),
    ),
  );
  return { records: changeSet.records, response };
}

function assign(
  changeSet: PartitionChangeSet,
  topic: TopicImage | undefined,
  index: number,
  broker: BrokerImage,
  directory: Uuid,
): ApiError | undefined {
  if (topic === undefined) return new ApiError('UNKNOWN_TOPIC_ID', 'There is no topic with that id');
  const partition = changeSet.partition(topic, index);
  if (partition === undefined) {
    return new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `There is no partition ${topic.name}-${index}`);
  }
  if (!partition.replicas.includes(broker.id)) {
    return new ApiError('NOT_LEADER_OR_FOLLOWER', `broker ${broker.id} has no replica of ${topic.name}-${index}`);
  }
  const directories = new Map([[broker.id, directory]]);
  if (directory === RESERVED_DIRECTORIES.lost && partition.isr.length === 0 && broker.fenced) {
    // The broker has found at its start that its log is short or unreadable. It must not be elected on trust.
    // A replica whose disk was replaced keeps its directory, because that disk may return.
    if (hasDirectory(broker, directoryIn(partition, broker.id)))
      changeSet.change(topic, partition, { directories, unclean: new Set([broker.id]) });
    return undefined;
  }
  if (directory === RESERVED_DIRECTORIES.lost) {
    // The broker wants to replace or reopen its log. The replica leaves the ISR and the ELR unless no other one is in
    // sync, and the new leader epoch keeps a delayed fetch of the old log from bringing it back.
    const hasOther = partition.isr.some((id) => id !== broker.id);
    const removal = hasOther ? { directories, unclean: new Set([broker.id]) } : {};
    changeSet.change(topic, partition, { ...removal, bumpsLeaderEpoch: true });
    return undefined;
  }
  // A loss is remembered until the replica is in sync again.
  const isCountedOn = partition.isr.includes(broker.id) || partition.elr.includes(broker.id);
  if (directoryIn(partition, broker.id) === RESERVED_DIRECTORIES.lost && !isCountedOn) return undefined;
  const isr = hasDirectory(broker, directory) ? partition.isr : partition.isr.filter((id) => id !== broker.id);
  changeSet.change(topic, partition, { directories, isr, election: changeSet.electionOf(topic) });
  return undefined;
}
