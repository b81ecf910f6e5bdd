import type { Progress } from '@trunkline/bus/engine';
import { type Admin, type GroupPosition, type TypedGroup, groupPositions, lagAt } from '@trunkline/client';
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

/** Reads the progress of groups of any type, by group ID. The number of requests does not depend on the number of groups. */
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
  for (const [groupId, { value = [], error }] of commits) {
    const partitions = [...value].flatMap(([{ topic, partition }, { value: commit }]) =>
      commit === undefined
        ? []
        : { topic, partition, committed: commit.offset, progress: decodeProgress(commit.offset, ownMetadata(commit)) },
    );
    found.set(groupId, { partitions, error });
  }
  return found;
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
