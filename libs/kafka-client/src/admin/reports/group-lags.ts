import type { TopicPartition } from '../../topic-partition.js';
import type { Admin } from '../admin.js';
import { type Outcome, failed, succeeded } from '../core/outcome.js';
import { partitionOffsets } from './partition-offsets.js';

/** A group, and its type as `groups.list` reports it. */
export interface TypedGroup {
  readonly groupId: string;
  readonly type: string | undefined;
}

/** Where a group resumes a partition. */
export interface GroupPosition extends TopicPartition {
  /** For a share group, its first unfinished offset. */
  readonly committed: number;
  /** The unfinished records of a share group, if the broker reports them. */
  readonly unfinished?: number | undefined;
}

/** The progress of a group in one partition. */
export interface PartitionLag extends TopicPartition {
  readonly committed: number;
  readonly end: number;
  /** `end - committed`, less what a share group has finished. Offsets without a record, such as transaction markers, are counted too. */
  readonly lag: number;
}

/**
 * The positions of groups of any type, by group ID. With `partitions`, it reads only those, and a group fails if one of
 * them does.
 */
export async function groupPositions(
  admin: Admin,
  groups: readonly TypedGroup[],
  partitions?: readonly TopicPartition[],
): Promise<ReadonlyMap<string, Outcome<readonly GroupPosition[]>>> {
  const queries = (isShare: boolean): { groupId: string }[] =>
    groups
      .filter(({ type }) => (type === 'share') === isShare)
      .map(({ groupId }) => ({ groupId, ...(partitions && { partitions }) }));
  const [committing, sharing] = [queries(false), queries(true)];
  const [commits, shares] = await Promise.all([
    committing.length === 0 ? [] : admin.groups.listOffsets(committing),
    sharing.length === 0 ? [] : admin.shareGroups.describeOffsets(sharing),
  ]);
  const positions = new Map<string, Outcome<readonly GroupPosition[]>>();
  for (const [groupId, outcome] of commits) {
    const known = [...(outcome.value ?? [])].flatMap(([{ topic, partition }, { value }]) =>
      value === undefined ? [] : [{ topic, partition, committed: value.offset }],
    );
    positions.set(groupId, outcome.ok ? succeeded(known) : outcome);
  }
  for (const [groupId, outcome] of shares) {
    const known = [...(outcome.value ?? [])].flatMap(([{ topic, partition }, { value }]) =>
      value?.startOffset === undefined
        ? []
        : [{ topic, partition, committed: value.startOffset, unfinished: value.lag }],
    );
    positions.set(groupId, outcome.ok ? succeeded(known) : outcome);
  }
  for (const [groupId, { value }] of partitions === undefined ? [] : [...commits, ...shares]) {
    const [failure] = value?.failures ?? [];
    if (failure !== undefined) positions.set(groupId, failed(failure[1]));
  }
  return positions;
}

/** The number of offsets from `start` to `end` that a group has not finished. */
export function lagAt({ committed, unfinished = Infinity }: GroupPosition, start: number, end: number): number {
  return Math.max(0, Math.min(unfinished, end - Math.max(committed, start)));
}

/** The positions and lag of groups of any type. Partitions of deleted topics are omitted. Throws if a group fails. */
export async function groupLags(
  admin: Admin,
  groups: readonly TypedGroup[],
): Promise<ReadonlyMap<string, readonly PartitionLag[]>> {
  const outcomes = await groupPositions(admin, groups);
  const found = groups.map(({ groupId, type }) => {
    const outcome = outcomes.get(groupId);
    if (outcome?.ok === false) throw outcome.error;
    return { groupId, isShare: type === 'share', positions: outcome?.value ?? [] };
  });
  const shared = found.flatMap(({ isShare, positions }) => (isShare ? positions : []));
  const all = found.flatMap(({ positions }) => positions);
  const [starts, ends] = await Promise.all([partitionOffsets(admin, shared, 'earliest'), partitionOffsets(admin, all)]);
  const lagsOf = ({ isShare, positions }: (typeof found)[number]): PartitionLag[] =>
    positions.flatMap((position) => {
      const { topic, partition, committed } = position;
      const end = ends.get(`${topic}/${partition}`);
      const start = isShare ? (starts.get(`${topic}/${partition}`) ?? 0) : 0;
      return end === undefined ? [] : [{ topic, partition, committed, end, lag: lagAt(position, start, end) }];
    });
  return new Map(found.map((group) => [group.groupId, lagsOf(group)]));
}
