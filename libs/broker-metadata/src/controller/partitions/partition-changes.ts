import type { NodeId, Uuid } from '@trunkline/kernel';
import type { PartitionImage } from '../../image/image.js';
import { directoryIn, RESERVED_DIRECTORIES } from '../nodes/directories.js';
import { settledReassignment } from './reassignment-completion.js';
import { LEADER_RECOVERY_STATES, type LeaderRecoveryState, type PartitionChangeRecord } from '../../records.js';

/** The leader id of a partition that has no leader. */
export const NO_LEADER = -1 as NodeId;

/**
 * How a leader is elected.
 *
 * - `online`: the current leader, else the first live replica of the ISR, else of the ELR, else the last known leader
 *   unless {@link PartitionRules.comparesLogs} is set.
 * - `preferred`: like `online`, but the first replica takes precedence.
 * - `unclean`: like `online` with the last known leader, then the best live replica, or the only one. Records may be lost.
 * - `any`: like `unclean`, then a replica whose disk was replaced. All records are lost; only operators may request it.
 */
export type Election = 'online' | 'preferred' | 'unclean' | 'any';

const NO_BROKERS: ReadonlySet<NodeId> = new Set();

/** The requested changes to a partition. Omitted properties stay as they are. */
export interface PartitionUpdate {
  readonly isr?: readonly NodeId[];
  readonly replicas?: readonly NodeId[];
  readonly removingReplicas?: readonly NodeId[];
  readonly addingReplicas?: readonly NodeId[];
  readonly leaderRecoveryState?: LeaderRecoveryState;
  /** New directories for individual replicas. */
  readonly directories?: ReadonlyMap<NodeId, Uuid>;
  /** Replicas that may have lost records. They are removed from the ISR and the ELR. */
  readonly unclean?: ReadonlySet<NodeId>;
  readonly election?: Election;
  /** Replicas that take precedence over the current leader, if one of them is eligible. */
  readonly successors?: readonly NodeId[];
  /** The replicas with the best logs first. Without it, an unclean election does not choose between several. */
  readonly ranking?: readonly NodeId[];
  /** Leads, as after an unclean election, if no replica is eligible. It was chosen by comparing the logs. */
  readonly chosen?: NodeId;
  /** Starts a new leader epoch even if the leader stays, which fences every request of the current one. */
  readonly bumpsLeaderEpoch?: boolean;
}

/** The topic settings and broker states that a partition change depends on. */
export interface PartitionRules {
  /** min.insync.replicas of the topic. */
  readonly minIsr: number;
  /** Whether the last known leader of several replicas waits until their logs are compared. Default: false. */
  readonly comparesLogs?: boolean;
  /** Whether a broker is neither fenced nor shutting down. */
  isActive(id: NodeId): boolean;
  /** Whether a broker has the directory: its disk has neither failed nor been replaced. */
  hasDirectory(id: NodeId, directory: Uuid): boolean;
  /** Returns the directory of a new replica on a broker. */
  directoryOfNew(id: NodeId): Uuid;
}

/** The state that a partition should have after the change. */
interface Target {
  readonly isr: readonly NodeId[];
  readonly elr: readonly NodeId[];
  readonly replicas: readonly NodeId[];
  readonly removingReplicas: readonly NodeId[];
  readonly addingReplicas: readonly NodeId[];
  /** In the order of the replicas. */
  readonly directories: readonly Uuid[];
}

interface Elected {
  readonly leader: NodeId;
  readonly isUnclean: boolean;
}

/**
 * Returns the record that applies an update to a partition, or undefined if nothing changes. All rules for the ISR, the
 * ELR, leaders, epochs and reassignments are here (KIP-966, KIP-455; compare Kafka's PartitionChangeBuilder).
 *
 * Invariants: the leader, if there is one, is in the ISR. The ISR and the ELR are disjoint subsets of the replicas. The
 * ELR is empty once the ISR has min.insync.replicas members, because the leader can then commit without it.
 */
export function changePartition(
  topicId: Uuid,
  partition: PartitionImage,
  update: PartitionUpdate,
  rules: PartitionRules,
): PartitionChangeRecord | undefined {
  const requested = targetOf(partition, update, rules);
  const { leader, isUnclean } = elected(partition, requested, update, rules);
  const target = withLeader(requested, leader, isUnclean, rules);
  const leadership = update.bumpsLeaderEpoch === true ? leader : leadershipChange(partition, target, leader);
  const recovery = isUnclean ? LEADER_RECOVERY_STATES.recovering : update.leaderRecoveryState;
  // A comparison commits nothing, so after another crash the same replicas decide again.
  const lastKnownElr = isUnclean && update.chosen === undefined ? [] : lastKnownElrOf(partition, target, leader, rules);
  const change: PartitionChangeRecord = {
    kind: 'partition-change',
    topicId,
    partitionId: partition.index,
    ...(!same(target.isr, partition.isr) && { isr: target.isr }),
    ...(leadership !== undefined && { leader: leadership }),
    ...(recovery !== undefined && recovery !== partition.leaderRecoveryState && { leaderRecoveryState: recovery }),
    ...(!same(target.replicas, partition.replicas) && { replicas: target.replicas }),
    ...(!same(target.removingReplicas, partition.removingReplicas) && { removingReplicas: target.removingReplicas }),
    ...(!same(target.addingReplicas, partition.addingReplicas) && { addingReplicas: target.addingReplicas }),
    ...(!same(target.directories, partition.directories) && { directories: target.directories }),
    ...(!same(target.elr, partition.elr) && { eligibleLeaderReplicas: target.elr }),
    ...(!same(lastKnownElr, partition.lastKnownElr) && { lastKnownElr }),
  };
  return Object.keys(change).length > UNCHANGED_FIELDS ? change : undefined;
}

/** The fields that every record has: kind, topicId and partitionId. */
const UNCHANGED_FIELDS = 3;

function targetOf(partition: PartitionImage, update: PartitionUpdate, rules: PartitionRules): Target {
  const unclean = update.unclean ?? NO_BROKERS;
  const { isr, ...assignment } = settledReassignment(
    {
      isr: (update.isr ?? partition.isr).filter((id) => !unclean.has(id)),
      replicas: update.replicas ?? partition.replicas,
      removingReplicas: update.removingReplicas ?? partition.removingReplicas,
      addingReplicas: update.addingReplicas ?? partition.addingReplicas,
    },
    rules.minIsr,
  );
  const directories = directoriesOf(partition, assignment.replicas, update, rules);
  if (isr.length >= minIsrOf(assignment, rules)) return { isr, elr: [], ...assignment, directories };
  // Former ISR and ELR members have every committed record, since nothing is committed while the ISR is below its
  // minimum.
  const complete = [...partition.elr, ...partition.isr.filter((id) => !partition.elr.includes(id))];
  const elr = complete.filter((id) => !isr.includes(id) && !unclean.has(id) && assignment.replicas.includes(id));
  return { isr, elr, ...assignment, directories };
}

/** The effective min.insync.replicas, which is capped at the number of replicas that are not being added. */
function minIsrOf(target: Pick<Target, 'replicas' | 'addingReplicas'>, { minIsr }: PartitionRules): number {
  return Math.min(minIsr, Math.max(1, target.replicas.length - target.addingReplicas.length));
}

function elected(partition: PartitionImage, target: Target, update: PartitionUpdate, rules: PartitionRules): Elected {
  const { election = 'online', successors = [], ranking } = update;
  const { isr, elr, replicas, directories } = target;
  const canLead = (id: NodeId): boolean => {
    const directory = directories[replicas.indexOf(id)];
    return directory !== undefined && rules.isActive(id) && rules.hasDirectory(id, directory);
  };
  const eligible = isr.length > 0 ? isr : elr;
  const isEligible = (id: NodeId): boolean => eligible.includes(id) && canLead(id);
  const first = election === 'preferred' ? replicas.slice(0, 1) : successors;
  const clean = [...first, partition.leader, ...replicas].find(isEligible);
  if (clean !== undefined) return { leader: clean, isUnclean: false };
  if (update.chosen !== undefined) return { leader: update.chosen, isUnclean: true };
  const allowsLoss = election === 'unclean' || election === 'any';
  const [lastLeader] = partition.lastKnownElr;
  const awaitsComparison = rules.comparesLogs === true && replicas.length > 1 && !allowsLoss;
  if (eligible.length === 0 && lastLeader !== undefined && canLead(lastLeader) && !awaitsComparison) {
    return { leader: lastLeader, isUnclean: true };
  }
  const live = replicas.filter(canLead);
  // A ranked replica has a readable log, which may be the best although it has lost records.
  const hasLog = (id: NodeId): boolean =>
    canLead(id) || (rules.isActive(id) && directories[replicas.indexOf(id)] === RESERVED_DIRECTORIES.lost);
  const best = ranking === undefined && live.length > 1 ? undefined : [...(ranking ?? []), ...live].find(hasLog);
  const blank = election === 'any' ? replicas.find((id) => rules.isActive(id)) : undefined;
  const any = allowsLoss ? (best ?? blank) : undefined;
  return { leader: any ?? NO_LEADER, isUnclean: any !== undefined };
}

/** Adjusts the target to the elected leader, which must be in the ISR and in a directory that its broker has. */
function withLeader(target: Target, leader: NodeId, isUnclean: boolean, rules: PartitionRules): Target {
  if (leader === NO_LEADER) return target;
  if (isUnclean) {
    const directories = target.replicas.map((id, position) => {
      const directory = target.directories[position] ?? rules.directoryOfNew(id);
      return id !== leader || rules.hasDirectory(id, directory) ? directory : rules.directoryOfNew(id);
    });
    return { ...target, isr: [leader], elr: [], directories };
  }
  if (target.isr.length > 0) return target;
  const elr = minIsrOf(target, rules) <= 1 ? [] : target.elr.filter((id) => id !== leader);
  return { ...target, isr: [leader], elr };
}

/**
 * Returns the leader to write to the record, which increments the leader epoch. That happens when the leader changes or
 * replicas are removed (KAFKA-13790).
 */
function leadershipChange(partition: PartitionImage, { replicas }: Target, leader: NodeId): NodeId | undefined {
  const isSameAssignment = partition.replicas.every((id) => replicas.includes(id));
  return leader === partition.leader && isSameAssignment ? undefined : leader;
}

/**
 * Returns the latest leader, followed by the replicas that only a crash has removed from the ISR or the ELR since the
 * last possible commit. Their logs decide between diverged ones. A leader is not listed unless another replica is.
 * The logs alone cannot show which diverged tail was committed, because a leader commits the records of earlier epochs
 * without writing one of its own.
 */
function lastKnownElrOf(
  partition: PartitionImage,
  target: Target,
  leader: NodeId,
  rules: PartitionRules,
): readonly NodeId[] {
  const latest = [leader, partition.leader, ...partition.lastKnownElr].find((id) => id !== NO_LEADER);
  if (latest === undefined || target.isr.length >= minIsrOf(target, rules)) return [];
  const wasComplete = [...partition.lastKnownElr, ...partition.isr, ...partition.elr];
  const listed = [latest, ...target.isr, ...target.elr];
  const crashed = target.replicas.filter(
    (id, position) =>
      rules.comparesLogs === true &&
      wasComplete.includes(id) &&
      !listed.includes(id) &&
      rules.hasDirectory(id, target.directories[position]!),
  );
  return leader === NO_LEADER || crashed.length > 0 ? [latest, ...crashed] : [];
}

function directoriesOf(
  partition: PartitionImage,
  replicas: readonly NodeId[],
  update: PartitionUpdate,
  rules: PartitionRules,
): readonly Uuid[] {
  return replicas.map((id) => {
    const assigned = update.directories?.get(id);
    if (assigned !== undefined) return assigned;
    return partition.replicas.includes(id) ? directoryIn(partition, id) : rules.directoryOfNew(id);
  });
}

function same<T>(left: readonly T[], right: readonly T[]): boolean {
  return left.length === right.length && left.every((value, position) => value === right[position]);
}
