import type { Decision, NodeId } from '@trunkline/kernel';
import type { MetadataRecord } from '../../records.js';
import type { BrokerFacts, BrokerImpairments, Diagnosis, ImpairmentReport } from '../nodes/broker-impairments.js';
import { leadsAny } from '../nodes/broker-partitions.js';
import { PartitionChangeSet, type ReplicationState } from './partition-change-set.js';

/** The active controller's impairment reports, and the current monotonic time. */
export interface ImpairmentContext {
  readonly impairments: BrokerImpairments;
  readonly nowMs: number;
}

/** The brokers that lost leaderships in a decision, each with the reason. */
export type Demotions = ReadonlyMap<NodeId, string>;

/**
 * Records a report, moves leaderships from demoted brokers to other in-sync replicas, and removes the followers that
 * cannot fetch from their ISRs. Throws STALE_BROKER_EPOCH.
 *
 * A wrong report cannot lose records: the new leader is in sync, and a removed follower stays in the ELR if the ISR
 * falls below its minimum.
 */
export function handleImpairments(
  state: ReplicationState,
  report: ImpairmentReport,
  { impairments, nowMs }: ImpairmentContext,
): Decision<MetadataRecord, Demotions> {
  state.brokers.require(report.brokerId, report.brokerEpoch);
  const facts = factsOf(state);
  impairments.record(report, facts, nowMs);
  const diagnosis = impairments.diagnose(facts, nowMs);
  const changeSet = new PartitionChangeSet(state);
  const response = moveLeaders(changeSet, diagnosis);
  removeCutOffFollowers(changeSet, diagnosis);
  removeStalledFollowers(state, changeSet, report);
  return { records: changeSet.records, response };
}

/** The brokers that preferred elections must skip. */
export function demotedBrokers(state: ReplicationState, context: ImpairmentContext | undefined): Demotions {
  return context?.impairments.diagnose(factsOf(state), context.nowMs).demoted ?? new Map();
}

function factsOf(state: ReplicationState): BrokerFacts {
  return { isActive: (id) => state.brokers.isActive(id), leadsAny: (id) => leadsAny(state, id) };
}

function moveLeaders(changeSet: PartitionChangeSet, { demoted }: Diagnosis): Demotions {
  const moved = new Map<NodeId, string>();
  if (demoted.size === 0) return moved;
  for (const [topic, partition] of changeSet.partitions()) {
    const reason = demoted.get(partition.leader);
    if (reason === undefined) continue;
    const successors = partition.replicas.filter((id) => !demoted.has(id));
    if (changeSet.change(topic, partition, { successors })?.leader !== undefined) moved.set(partition.leader, reason);
  }
  return moved;
}

/** A leader that is demoted itself keeps its followers, because the fault may be its own. */
function removeCutOffFollowers(changeSet: PartitionChangeSet, { demoted, links }: Diagnosis): void {
  if (links.length === 0) return;
  for (const [topic, partition] of changeSet.partitions()) {
    const { leader } = partition;
    if (demoted.has(leader)) continue;
    const isr = partition.isr.filter((id) => !links.some(({ from, to }) => from === id && to === leader));
    if (isr.length < partition.isr.length) changeSet.change(topic, partition, { isr });
  }
}

/** Below the minimum ISR nothing is committed, so the follower would still count as caught up, and rejoin. */
function removeStalledFollowers(
  state: ReplicationState,
  changeSet: PartitionChangeSet,
  { brokerId, stalledReplicas }: ImpairmentReport,
): void {
  for (const { topicId, partition: index } of stalledReplicas) {
    const topic = state.topics.byId(topicId);
    const partition = topic && changeSet.partition(topic, index);
    if (topic === undefined || partition === undefined || partition.leader === brokerId) continue;
    const isr = partition.isr.filter((id) => id !== brokerId);
    if (isr.length >= changeSet.minIsrOf(topic)) changeSet.change(topic, partition, { isr });
  }
}
