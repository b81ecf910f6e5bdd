import type { Uuid } from '@trunkline/kernel';
import type { Partitions } from '../partitions.js';
import type { AssignedMember, SubscribedTopic } from './assignor.js';

/**
 * Gives each subscriber a contiguous range of each topic. Topics with the same subscribers and partition count are
 * co-partitioned. Static members are ordered by instance id, so they keep their ranges when they restart.
 */
export function assignRanges(members: readonly AssignedMember[], topics: readonly SubscribedTopic[]): Partitions[] {
  const assignments = members.map(() => new Map<Uuid, Set<number>>());
  const names = members.map(({ memberId, instanceId }) => (instanceId === null ? `1${memberId}` : `0${instanceId}`));
  const ranks = new Int32Array(members.length);
  [...names.keys()]
    .toSorted((left, right) => (names[left]! < names[right]! ? -1 : 1))
    .forEach((member, rank) => (ranks[member] = rank));
  for (const { topic, subscribers } of topics) {
    const total = topic.partitions.length;
    const share = Math.floor(total / subscribers.length);
    let next = 0;
    for (const [at, member] of subscribers.toSorted((left, right) => ranks[left]! - ranks[right]!).entries()) {
      if (next === total) break;
      const range = new Set<number>();
      for (const end = next + share + (at < total % subscribers.length ? 1 : 0); next < end; next++) range.add(next);
      assignments[member]!.set(topic.id, range);
    }
  }
  return assignments;
}
