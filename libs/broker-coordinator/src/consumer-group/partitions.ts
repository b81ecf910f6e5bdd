import type { Uuid } from '@trunkline/kernel';

/** Partitions by topic id. No topic has an empty set. */
export type Partitions = ReadonlyMap<Uuid, ReadonlySet<number>>;

/** Partitions by topic id, each with the member epoch in which it was assigned (KIP-1251). No topic has an empty map. */
export type OwnedPartitions = ReadonlyMap<Uuid, ReadonlyMap<number, number>>;

/** Either of the two. */
export type AnyPartitions = ReadonlyMap<Uuid, ReadonlySet<number> | ReadonlyMap<number, number>>;

/** The partitions of one topic, as requests, responses and records list them. */
export interface TopicPartitions {
  readonly topicId: Uuid;
  readonly partitions: readonly number[];
}

export const NO_PARTITIONS: ReadonlyMap<Uuid, never> = new Map<Uuid, never>();

export function contains(all: AnyPartitions, topicId: Uuid, partition: number): boolean {
  return all.get(topicId)?.has(partition) === true;
}

export function partitionCount(all: AnyPartitions): number {
  let count = 0;
  for (const partitions of all.values()) count += partitions.size;
  return count;
}

export function somePartition(all: AnyPartitions, test: (topicId: Uuid, partition: number) => boolean): boolean {
  return all.entries().some(([topicId, partitions]) => partitions.keys().some((index) => test(topicId, index)));
}

export function isSubset(part: AnyPartitions, all: AnyPartitions): boolean {
  return part === all || !somePartition(part, (topicId, partition) => !contains(all, topicId, partition));
}

export function samePartitions(left: AnyPartitions, right: AnyPartitions): boolean {
  return left === right || (partitionCount(left) === partitionCount(right) && isSubset(left, right));
}

export function addPartition(all: Map<Uuid, Set<number>>, topicId: Uuid, partition: number): void {
  all.getOrInsert(topicId, new Set()).add(partition);
}

export function addOwned(all: Map<Uuid, Map<number, number>>, topicId: Uuid, partition: number, epoch: number): void {
  all.getOrInsert(topicId, new Map()).set(partition, epoch);
}

/** Marks all partitions as assigned in `epoch`. */
export function ownedSince(all: AnyPartitions, epoch: number): OwnedPartitions {
  const owned = new Map<Uuid, Map<number, number>>();
  for (const [topicId, partitions] of all) {
    for (const partition of partitions.keys()) addOwned(owned, topicId, partition, epoch);
  }
  return owned;
}

export function union(left: AnyPartitions, right: AnyPartitions): AnyPartitions {
  return right.size === 0 ? left : fromList([...toList(left), ...toList(right)]);
}

/** Merges repeated topics and partitions. */
export function fromList(topics: readonly TopicPartitions[]): Partitions {
  const all = new Map<Uuid, Set<number>>();
  for (const { topicId, partitions } of topics) {
    for (const partition of partitions) addPartition(all, topicId, partition);
  }
  return all;
}

/** Lists each topic's partitions in ascending order. */
export function toList(all: AnyPartitions): TopicPartitions[] {
  return Array.from(all, ([topicId, partitions]) => ({
    topicId,
    partitions: [...partitions.keys()].toSorted((left, right) => left - right),
  }));
}
