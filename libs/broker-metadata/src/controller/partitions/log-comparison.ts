import type { NodeId } from '@trunkline/kernel';
import type { PartitionImage } from '../../image/image.js';
import { isReassigning } from './reassignment-completion.js';
import {
  bestFirst,
  bestLog,
  committedPart,
  contains,
  type ReplicaLog,
  supersedes,
  witnessesNeeded,
} from './replica-logs.js';

/** What the controller knows about one replica of a leaderless partition. */
export interface ComparedReplica {
  readonly id: NodeId;
  /** `lost`: the replica has reported that its log is short or unreadable. `replaced`: its disk is gone. */
  readonly copy: 'intact' | 'lost' | 'replaced';
  /**
   * `starting`: its broker or the controller has just started, so it may soon describe its logs. `fenced`: its broker
   * is fenced, but running.
   */
  readonly broker: 'active' | 'starting' | 'fenced' | 'down';
  /** Undefined unless its broker is active and has described it. */
  readonly log: ReplicaLog | undefined;
}

export interface Comparison {
  readonly partition: PartitionImage;
  readonly replicas: readonly ComparedReplica[];
  /** min.insync.replicas. Every committed record is on this many replicas, which `checkMinIsrChange` keeps true. */
  readonly minIsr: number;
  /** Whether the topic's flush mode is `group-commit`. */
  readonly syncs: boolean;
  /** Whether the topic allows unclean elections, and so does not wait for a broker that is starting. Default: false. */
  readonly allowsUnclean?: boolean;
}

export interface ComparisonResult {
  readonly leader: NodeId;
  /**
   * `proven`: the leader has every committed record. `presumed`: it has the log of an intact replica that had them all.
   * `doubtful`: it may lack committed records.
   */
  readonly completeness: 'proven' | 'presumed' | 'doubtful';
}

type DescribedReplica = ComparedReplica & { readonly log: ReplicaLog };

/**
 * Chooses the leader of a partition that has no eligible replica running. Returns undefined if it has to wait.
 *
 * Damage to one copy must not lose a committed record. The exception is a record whose only intact copy is on a broker
 * that is down, if the damaged replica does not know of its loss.
 */
export function compareLogs(comparison: Comparison): ComparisonResult | undefined {
  const { partition, replicas, syncs, allowsUnclean = false } = comparison;
  if (!allowsUnclean && replicas.some(({ broker }) => broker === 'starting')) return undefined;
  // A replica in an older epoch may still be fetching from a former leader.
  const described = replicas.filter((one): one is DescribedReplica => one.log?.leaderEpoch === partition.leaderEpoch);
  const intact = described.filter(({ copy }) => copy === 'intact');
  const lost = described.filter(({ copy }) => copy === 'lost');
  const logs = [...intact, ...lost].map(({ log }) => log);
  const last = replicas.find(({ id, copy }) => id === partition.lastKnownElr[0] && copy === 'intact');
  const lastLog = intact.find(({ id }) => id === last?.id)?.log;
  const best = chooseLog(comparison, intact, lost);

  const needed = witnessesNeeded(replicas.length, comparison.minIsr);
  // Without a crash, the ELR is exact: its members have records that the others may lack.
  const mayBypassElr = partition.elr.length === 0 || logs.some(({ hasCrashed }) => hasCrashed);
  const mayCount = mayBypassElr && !isReassigning(partition);
  if (best !== undefined && mayCount) {
    const witnesses = intact.filter(({ log }) => log.isDurable && contains(best, log));
    if (witnesses.length >= needed) return { leader: best.brokerId, completeness: 'proven' };
  }
  if (partition.elr.length === 0 && last?.broker === 'active' && !awaitsLogs(comparison, described, last)) {
    const leader = lastLog === undefined || best === undefined ? last.id : best.brokerId;
    return { leader, completeness: syncs ? 'presumed' : 'doubtful' };
  }
  // A topic that does not sync may lose its tail in a power failure anyway, so waiting for more would promise nothing.
  const hasEnough = !syncs && mayCount && logs.length >= needed;
  if (best === undefined || !(hasEnough || hasSeenAll(comparison, logs.length, intact.length))) return undefined;
  // Another copy is known to be damaged, so the intact ones are trusted.
  const trusted = syncs && mayCount ? intact.filter(({ log }) => log.isDurable && contains(best, log)) : [];
  return { leader: best.brokerId, completeness: hasEveryCommit(comparison, trusted) ? 'presumed' : 'doubtful' };
}

function chooseLog(
  comparison: Comparison,
  intact: readonly DescribedReplica[],
  lost: readonly DescribedReplica[],
): ReplicaLog | undefined {
  const logsOf = (some: readonly DescribedReplica[]): readonly ReplicaLog[] => bestFirst(some.map(({ log }) => log));
  const { lastKnownElr } = comparison.partition;
  const intactLogs = logsOf(intact);
  // A damaged log may have lost its first records, which the followers would then delete too.
  const mayLead = ({ log }: DescribedReplica): boolean =>
    !hasEveryCommit(comparison, intact) || intact.every((other) => log.startOffset <= other.log.startOffset);
  // Of two replicas that were in sync last, the later epoch wins: an old copy with the later epoch knows of its loss.
  const inSync = intactLogs.filter(({ brokerId }) => lastKnownElr.includes(brokerId));
  // The watermarks of the others may date from before an unclean election.
  const recent = intactLogs.filter((log) => inSync.includes(log) || inSync.every((other) => supersedes(log, other)));
  return bestLog(logsOf([...intact, ...lost.filter(mayLead)]), [
    ...recent.map(committedPart),
    ...inSync,
    ...intactLogs.map(committedPart),
    // An older copy may have other records than those that its watermark refers to.
    ...logsOf(lost).map(committedPart),
  ]);
}

/** Whether every committed record was stored on at least one of these replicas. */
function hasEveryCommit({ partition, replicas, minIsr }: Comparison, some: readonly DescribedReplica[]): boolean {
  return (
    some.length > Math.max(0, replicas.length - minIsr) || some.some(({ id }) => partition.lastKnownElr.includes(id))
  );
}

/** Whether the last leader has to wait, because the replicas that are running can show that it has lost records. */
function awaitsLogs(
  { partition, replicas, minIsr, syncs }: Comparison,
  described: readonly DescribedReplica[],
  last: ComparedReplica,
): boolean {
  if (Math.min(minIsr, replicas.length) < 2 || isReassigning(partition)) return false;
  if (replicas.some(({ log }) => log?.leaderEpoch === -1)) return false;
  const needed = witnessesNeeded(replicas.length, minIsr);
  const isDescribed = ({ id }: ComparedReplica): boolean => described.some((one) => one.id === id);
  const lastLog = described.find(({ id }) => id === last.id)?.log;
  if (lastLog === undefined) return true;
  // Its log may be an old copy, and only the other replica that was in sync can show which tail was committed.
  const rivals = described.filter(({ copy, log }) => copy === 'intact' && supersedes(log, lastLog));
  const isDisputed = syncs && rivals.some(({ log }) => !supersedes(log, committedPart(lastLog)));
  const inSync = replicas.filter(({ id, copy }) => copy === 'intact' && partition.lastKnownElr.includes(id));
  if (isDisputed && !inSync.every(isDescribed)) return true;
  const running = replicas.filter(({ copy, broker }) => copy === 'intact' && broker !== 'down');
  return running.length >= needed && running.filter(isDescribed).length < needed;
}

/** Whether no replica is left that could have a committed record which the compared logs lack. */
function hasSeenAll({ partition, replicas, minIsr }: Comparison, compared: number, intact: number): boolean {
  if (compared === replicas.length) return true;
  // The other copies are unreadable or gone. They may be given up only if none can be the sole copy of a record.
  const isEveryIntactCompared = replicas.filter(({ copy }) => copy === 'intact').length === intact;
  return isEveryIntactCompared && !isReassigning(partition) && intact > Math.max(0, replicas.length - minIsr);
}
