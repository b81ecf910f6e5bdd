import type { NodeId, Uuid } from '@trunkline/kernel';
import { directoryIn } from './directories.js';
import type { PartitionImage } from '../../image/image.js';
import { NO_LEADER } from '../partitions/partition-changes.js';
import { PartitionChangeSet, type ReplicationState } from '../partitions/partition-change-set.js';
import type { MetadataRecord } from '../../records.js';

/** Removes brokers from every ISR in one decision, and elects new leaders. Their replicas may stay in the ELR. */
export function removeFromIsrs(state: ReplicationState, ids: ReadonlySet<NodeId>): readonly MetadataRecord[] {
  const changeSet = new PartitionChangeSet(state, { going: ids });
  for (const [topic, partition] of changeSet.partitions()) {
    if (!partition.isr.some((id) => ids.has(id)) && !ids.has(partition.leader)) continue;
    const isr = partition.isr.filter((id) => !ids.has(id));
    changeSet.change(topic, partition, { isr, election: changeSet.electionOf(topic) });
  }
  return changeSet.records;
}

/** Removes a broker from every ISR and ELR, because it may have lost records. */
export function removeFromIsrsAndElrs(state: ReplicationState, id: NodeId): readonly MetadataRecord[] {
  const unclean = new Set([id]);
  const changeSet = new PartitionChangeSet(state, { going: unclean });
  for (const [topic, partition] of changeSet.partitions()) {
    if (!partition.isr.includes(id) && !partition.elr.includes(id)) continue;
    changeSet.change(topic, partition, { unclean, election: changeSet.electionOf(topic) });
  }
  return changeSet.records;
}

/** Elects leaders for the leaderless partitions that have a replica on a returning broker. */
export function electForReturningBroker(state: ReplicationState, id: NodeId): readonly MetadataRecord[] {
  const changeSet = new PartitionChangeSet(state, { coming: id });
  for (const [topic, partition] of changeSet.partitions()) {
    if (partition.leader !== NO_LEADER || !partition.replicas.includes(id)) continue;
    changeSet.change(topic, partition, { election: changeSet.electionOf(topic) });
  }
  return changeSet.records;
}

/**
 * Starts a new leader epoch in each partition of a single node that may have lost records, so that consumers can locate
 * the loss. Topics that do not sync also record it, for consumers that use no epochs.
 */
export function startNewEpochs(
  state: ReplicationState,
  id: NodeId,
  only?: { readonly topicId: Uuid; readonly partition: number },
): readonly MetadataRecord[] {
  const changeSet = new PartitionChangeSet(state, { coming: id });
  for (const [topic, partition] of changeSet.partitions()) {
    if (partition.leader !== id) continue;
    if (only !== undefined && (topic.id !== only.topicId || partition.index !== only.partition)) continue;
    changeSet.change(topic, partition, { bumpsLeaderEpoch: true });
    if (!changeSet.syncs(topic)) changeSet.recordLoss(topic, partition);
  }
  return changeSet.records;
}

/** Removes the replicas in a broker's failed directories from their ISRs, and elects new leaders. */
export function handleLostDirectories(
  state: ReplicationState,
  id: NodeId,
  lost: readonly Uuid[],
): readonly MetadataRecord[] {
  if (lost.length === 0) return [];
  const wasThere = (partition: PartitionImage): boolean =>
    partition.replicas.includes(id) && lost.includes(directoryIn(partition, id));
  const changeSet = new PartitionChangeSet(state, { going: new Set([id]) });
  for (const [topic, partition] of changeSet.partitions()) {
    if (!wasThere(partition) || (!partition.isr.includes(id) && partition.leader !== id)) continue;
    const isr = partition.isr.filter((member) => member !== id);
    changeSet.change(topic, partition, { isr, election: changeSet.electionOf(topic) });
  }
  return changeSet.records;
}

/** Whether a broker leads any partition. */
export function leadsAny({ topics }: ReplicationState, id: NodeId): boolean {
  for (const { partitions } of topics) if (partitions.some(({ leader }) => leader === id)) return true;
  return false;
}
