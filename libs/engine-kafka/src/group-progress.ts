import { type Progress, movedPosition } from '@trunkline/bus/engine';
import {
  type Admin,
  type GroupPosition,
  type TopicPartition,
  type TypedGroup,
  groupPositions,
  lagAt,
} from '@trunkline/kafka-client';
import { NO_PROGRESS, decodeProgress, ownMetadata } from './progress-codec.js';

/** The offset at which a group resumes a partition, and the later messages that the bus has already finished. */
export interface PartitionProgress extends GroupPosition {
  readonly progress?: Progress;
}

interface GroupProgress {
  readonly partitions: readonly PartitionProgress[];
  /** Why the group could not be read. */
  readonly error?: Error | undefined;
}

interface Commit {
  readonly offset: number;
  readonly metadata: string;
  readonly leaderEpoch?: number | undefined;
}

/** The progress of a commit, and the leader epoch in which its log had the records that it refers to. */
interface CommittedProgress extends PartitionProgress {
  readonly progress: Progress;
  readonly leaderEpoch: number;
}

const EPOCH_LOOKUP = { timeoutMs: 2_000, requestTimeoutMs: 2_000 };

/** Reads the progress of groups of any type, by group ID. All groups share the requests for their offsets. */
export async function groupProgress(
  admin: Admin,
  groups: readonly TypedGroup[],
): Promise<ReadonlyMap<string, GroupProgress>> {
  const sharing = groups.filter(({ type }) => type === 'share');
  const committing = groups.filter(({ type }) => type !== 'share').map(({ groupId }) => ({ groupId }));
  const [shares, commits] = await Promise.all([
    groupPositions(admin, sharing),
    committing.length === 0 ? [] : admin.groups.listOffsets(committing),
  ]);
  const found = new Map<string, GroupProgress>();
  for (const [groupId, { value = [], error }] of shares) found.set(groupId, { partitions: value, error });
  const classic = [...commits].map(([groupId, { value = [], error }]) => ({
    groupId,
    error,
    positions: [...value].flatMap(([partition, { value: commit }]) =>
      commit === undefined ? [] : positionOf(partition, commit),
    ),
  }));
  const surviving = await survivingProgress(
    admin,
    classic.flatMap(({ positions }) => positions),
  );
  for (const { groupId, positions, error } of classic)
    found.set(groupId, { partitions: positions.map(surviving), error });
  return found;
}

export function positionOf({ topic, partition }: TopicPartition, commit: Commit): CommittedProgress {
  const { offset: committed, leaderEpoch = -1 } = commit;
  return { topic, partition, committed, leaderEpoch, progress: decodeProgress(committed, ownMetadata(commit)) };
}

/**
 * Returns a function that removes from one of the `positions` the progress on records that its log has lost since the
 * commit. Unfinished records have taken those offsets, and the commit itself is corrected only by its next owner.
 */
export async function survivingProgress(
  admin: Admin,
  positions: readonly CommittedProgress[],
): Promise<(position: CommittedProgress) => CommittedProgress> {
  const atRisk = positions.filter(
    ({ leaderEpoch, progress }) => leaderEpoch >= 0 && (progress.finished.length > 0 || progress.summary !== undefined),
  );
  const ends = await admin.offsets.epochEnds(atRisk, EPOCH_LOOKUP);
  const endOf = new Map(atRisk.map((position, index) => [position, ends[index]]));
  return (position) => {
    const end = endOf.get(position);
    if (end === undefined) return position;
    const { progress } = movedPosition({ position: position.committed, progress: position.progress }, end, false);
    return { ...position, progress };
  };
}

/**
 * Adds the partitions in which a group has no commit yet. This applies to the bus's groups, each of which is named
 * after its topic and reads all its partitions.
 */
export function withUnreadPartitions(
  groupId: string,
  known: readonly PartitionProgress[],
  partitionCountOf: (topic: string) => number | undefined,
): readonly PartitionProgress[] {
  const names = new Set(known.map(({ topic, partition }) => `${topic}/${partition}`));
  const topics = new Set(known.map(({ topic }) => topic).filter((topic) => groupId.startsWith(`${topic}.`)));
  const all = [...topics].flatMap((topic) =>
    Array.from({ length: partitionCountOf(topic) ?? 0 }, (_, partition) => ({ topic, partition, committed: 0 })),
  );
  return [...known, ...all.filter(({ topic, partition }) => !names.has(`${topic}/${partition}`))];
}

/** The lag that the metric, the CLI and the console show: the offsets from `start` to `end` that a group has not finished. */
export function countUnfinished(position: PartitionProgress, start: number, end: number): number {
  const { finished, summary } = position.progress ?? NO_PROGRESS;
  const listed = finished.reduce((sum, { from, until }) => sum + Math.max(0, until - Math.max(start, from)), 0);
  // A summary counts finished offsets without listing them, so every deleted offset is assumed to be one of them.
  const summarized = (summary?.finishedCount ?? 0) - Math.max(0, start - position.committed);
  return Math.max(0, lagAt(position, start, end) - Math.max(listed, summarized));
}
