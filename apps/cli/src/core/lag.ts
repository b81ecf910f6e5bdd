import type { Admin, TopicPartition } from '@trunkline/client';

/** How far a group is in a partition. */
export interface PartitionLag extends TopicPartition {
  readonly committed: number;
  readonly end: number;
  /** Between them; of what is missing, offsets without a record count too. */
  readonly lag: number;
}

/** What groups have committed and what is behind it, by group. Partitions of topics that are gone are left out. */
export async function lagsOf(
  admin: Admin,
  groupIds: readonly string[],
): Promise<ReadonlyMap<string, readonly PartitionLag[]>> {
  if (groupIds.length === 0) return new Map();
  const groups = await admin.groups.listOffsets(groupIds.map((groupId) => ({ groupId })));
  const committed = new Map<string, readonly (TopicPartition & { readonly offset: number })[]>();
  for (const [groupId, outcome] of groups) {
    if (!outcome.ok) throw outcome.error;
    const known = [...outcome.value].flatMap(([place, at]) => (at.ok && at.value ? [{ ...place, ...at.value }] : []));
    committed.set(groupId, known);
  }
  const ends = await endsOf(admin, [...committed.values()].flat());
  const lags = new Map<string, readonly PartitionLag[]>();
  for (const [groupId, places] of committed) {
    const lagging = places.flatMap(({ topic, partition, offset }) => {
      const end = ends.get(`${topic}/${partition}`);
      if (end === undefined) return [];
      return [{ topic, partition, committed: offset, end, lag: Math.max(0, end - offset) }];
    });
    lags.set(groupId, lagging);
  }
  return lags;
}

/** Where partitions end, by `topic/partition`; those that nobody leads, and of topics that are gone, are missing. */
export async function endsOf(
  admin: Pick<Admin, 'offsets'>,
  places: readonly TopicPartition[],
  at: 'earliest' | 'latest' = 'latest',
  isolationLevel: 'read_committed' | 'read_uncommitted' = 'read_uncommitted',
): Promise<ReadonlyMap<string, number>> {
  const ends = new Map<string, number>();
  if (places.length === 0) return ends;
  const once = new Map(places.map(({ topic, partition }) => [`${topic}/${partition}`, { topic, partition, at }]));
  for (const [{ topic, partition }, outcome] of await admin.offsets.list([...once.values()], { isolationLevel })) {
    if (outcome.ok && outcome.value.offset !== undefined) ends.set(`${topic}/${partition}`, outcome.value.offset);
  }
  return ends;
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}
