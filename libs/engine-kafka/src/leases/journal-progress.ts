import type { CrashRecord, OffsetRange, PendingRetry, Progress } from '@trunkline/bus/engine';
import {
  type Cluster,
  type CommittedOffset,
  type ShareProgress,
  type TopicPartition,
  readShareProgress,
} from '@trunkline/kafka-client';
import { NO_PROGRESS, decodeProgress, ownMetadata } from '../progress-codec.js';
import { decodeJobState } from './job-state.js';

/** Converts a share group's state of a partition to the progress that a member who owns the partition needs. */
export function progressOf({ finished: boundaries, details }: ShareProgress): Progress & Pick<CrashRecord, 'crashes'> {
  const finished: OffsetRange[] = [];
  for (let at = 0; at < boundaries.length; at += 2)
    finished.push({ from: boundaries[at]!, until: boundaries[at + 1]! });
  const retries: PendingRetry[] = [];
  const crashes = new Map<number, number>();
  for (const record of details) {
    const offset = Number(record.offset);
    const { attempt, failures, crashes: earlier } = decodeJobState(record.state);
    if (attempt > 1) retries.push({ offset, attempt, dueMs: Number(record.dueMs), ...(failures && { failures }) });
    if (earlier + record.lostCount > 0) crashes.set(offset, earlier + record.lostCount);
  }
  return { finished, retries, crashes };
}

/**
 * Decodes the progress in each partition's commit. If a commit refers to the group's lease journal, the journal's
 * progress is merged in.
 */
export function committedProgress(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[],
  commits: readonly (CommittedOffset | undefined)[],
): Promise<Progress[]> {
  const read = async (partition: TopicPartition, commit: CommittedOffset | undefined): Promise<Progress> => {
    if (commit === undefined) return NO_PROGRESS;
    const committed = decodeProgress(commit.offset, ownMetadata(commit));
    if (committed.importedUntil === undefined) return committed;
    const journal = progressOf(await readShareProgress(cluster, groupId, partition));
    return mergeProgress(commit.offset, committed, journal, committed.importedUntil);
  };
  return Promise.all(partitions.map((partition, index) => read(partition, commits[index])));
}

/**
 * Merges the progress of a commit and of the journal. A job is finished if either records that. If both have a retry of
 * a job, the commit's is the later one.
 */
function mergeProgress(position: number, committed: Progress, journal: Progress, importedUntil: number): Progress {
  const finished: { from: number; until: number }[] = [];
  const ranges = [...journal.finished, ...committed.finished].filter(({ until }) => until > position);
  for (const { from, until } of ranges.sort((one, other) => one.from - other.from)) {
    const last = finished.at(-1);
    if (last !== undefined && from <= last.until) last.until = Math.max(last.until, until);
    else finished.push({ from: Math.max(from, position), until });
  }
  const byOffset = new Map([...journal.retries, ...committed.retries].map((retry) => [retry.offset, retry]));
  const retries = [...byOffset.values()].filter(({ offset }) => offset >= position);
  retries.sort((one, other) => one.offset - other.offset);
  // The merged ranges are complete, so the commit's summary, which has only a count, is dropped. With it, the next
  // commit would store fewer ranges.
  return { finished, retries, importedUntil };
}
