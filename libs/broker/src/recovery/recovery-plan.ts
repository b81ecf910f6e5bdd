import type { NodeId } from '@trunkline/kernel';
import {
  CONFIG_RESOURCE_TYPES,
  type MetadataImage,
  type MetadataRecord,
  type PartitionRecord,
  logLossRecord,
} from '@trunkline/broker-metadata';
import { EPOCH_GAP, PRODUCER_ID_GAP, advanceEpochsAndProducerIds } from '../quorum/history-gaps.js';

const NO_LEADER = -1 as NodeId;

/** The metadata of a rebuilt cluster, and what its partitions lose. Partitions are named `topic-index`. */
export interface RecoveryPlan {
  readonly records: readonly MetadataRecord[];
  /** The number of partitions with a surviving replica that had every committed record. */
  readonly completeCount: number;
  /** The surviving replicas were out of sync, so the latest records may be lost. */
  readonly outOfSync: readonly string[];
  /** No replica survives. They stay offline. */
  readonly withoutReplica: readonly string[];
}

/**
 * Rewrites a snapshot to the state after a shutdown of every broker, in which only survivors are eligible to lead. The
 * other nodes stay assigned, so their replacements copy the partitions without a reassignment.
 */
export function planRecovery(snapshot: readonly MetadataRecord[], survivors: ReadonlySet<NodeId>): RecoveryPlan {
  const names = new Map(snapshot.flatMap((record) => (record.kind === 'topic' ? [[record.topicId, record.name]] : [])));
  const plan = { completeCount: 0, outOfSync: [] as string[], withoutReplica: [] as string[] };
  const eligibleReplicas = (partition: PartitionRecord): readonly NodeId[] => {
    const { topicId, partitionId, replicas, isr, eligibleLeaderReplicas: elr } = partition;
    const name = `${names.get(topicId)}-${partitionId}`;
    const complete = replicas.filter((id) => isr.includes(id) || elr.includes(id));
    const surviving = replicas.filter((id) => survivors.has(id));
    if (surviving.some((id) => complete.includes(id))) {
      plan.completeCount += 1;
      return complete.filter((id) => survivors.has(id));
    }
    (surviving.length > 0 ? plan.outOfSync : plan.withoutReplica).push(name);
    return surviving.length > 0 ? surviving : complete;
  };
  const records = advanceEpochsAndProducerIds(snapshot, PRODUCER_ID_GAP).map((record): MetadataRecord => {
    if (record.kind === 'register-broker') return { ...record, fenced: true, inControlledShutdown: false };
    if (record.kind !== 'partition') return record;
    const elr = eligibleReplicas(record);
    const last = [record.leader, ...record.lastKnownElr].find((id) => elr.includes(id)) ?? elr[0];
    return {
      ...record,
      leader: NO_LEADER,
      isr: [],
      eligibleLeaderReplicas: elr,
      lastKnownElr: last === undefined ? record.lastKnownElr : [last],
    };
  });
  return { ...plan, records };
}

/** Records a loss for every partition, because the survivor may not know that it had fallen out of sync. */
export function lossRecords({ topics, configs }: MetadataImage, timeMs: number): MetadataRecord[] {
  return [...topics].flatMap(({ name, partitions }) => {
    const own = configs.of(CONFIG_RESOURCE_TYPES.topic, name);
    return partitions.map(({ index, leaderEpoch }) =>
      logLossRecord(name, own, index, { leaderEpoch: leaderEpoch + EPOCH_GAP, timeMs }),
    );
  });
}
