import type { Uuid } from '@trunkline/kernel';
import type { NamedSharedTopic, SharedTopic } from './share-group-records.js';

/** A member, as far as its assignment depends on it. */
export interface AssignedMember {
  readonly topicNames: readonly string[];
  readonly previous: readonly SharedTopic[];
}

interface Subscriber {
  readonly assignment: SharedTopic[];
  readonly previous: ReadonlyMap<Uuid, readonly number[]>;
  /** The partitions that it has been given so far, over all topics. */
  load: number;
}

/**
 * Assigns each topic to its subscribers. Every subscriber gets a partition, every partition of a topic gets the same
 * number of members, and members keep their partitions where the balance allows. Returns one assignment per member.
 */
export function assignShares(
  members: readonly AssignedMember[],
  topics: readonly NamedSharedTopic[],
): readonly (readonly SharedTopic[])[] {
  const byTopic = new Map<string, Subscriber[]>(topics.map(({ topicName }) => [topicName, []]));
  const all = members.map(({ topicNames, previous }) => {
    const owned = new Map(previous.map(({ topicId, partitions }) => [topicId, partitions]));
    const subscriber: Subscriber = { assignment: [], previous: owned, load: 0 };
    for (const name of topicNames) byTopic.get(name)?.push(subscriber);
    return subscriber;
  });
  for (const topic of topics) {
    const subscribers = byTopic.get(topic.topicName)!;
    if (subscribers.length > 0 && topic.partitions.length > 0) assignTopic(topic, subscribers);
  }
  return all.map(({ assignment }) => assignment);
}

function assignTopic({ topicId, partitions }: SharedTopic, subscribers: readonly Subscriber[]): void {
  const sharing = Math.ceil(subscribers.length / partitions.length);
  const slots = sharing * partitions.length;
  const free = new Map(partitions.map((partition) => [partition, sharing]));
  const previousOf = ({ previous }: Subscriber): readonly number[] => previous.get(topicId) ?? [];
  // The remainder goes to the members that have least so far, and among those to the ones that had it before.
  const shares = subscribers
    .toSorted((one, other) => one.load - other.load || previousOf(other).length - previousOf(one).length)
    .map((subscriber, at) => ({
      subscriber,
      quota: Math.floor(slots / subscribers.length) + (at < slots % subscribers.length ? 1 : 0),
      taken: new Set<number>(),
    }));
  const take = ({ taken, quota }: (typeof shares)[number], candidates: Iterable<number>): void => {
    for (const partition of candidates) {
      if (taken.size >= quota) return;
      const left = free.get(partition);
      if (left === undefined || taken.has(partition)) continue;
      taken.add(partition);
      if (left === 1) free.delete(partition);
      else free.set(partition, left - 1);
    }
  };
  for (const share of shares) take(share, previousOf(share.subscriber));
  for (const share of shares) {
    if (share.taken.size >= share.quota) continue;
    // Filling the emptiest partitions first leaves different ones for each later member.
    take(share, sharing === 1 ? free.keys() : [...free.keys()].sort((one, other) => free.get(other)! - free.get(one)!));
  }
  // A partition is left short if only members that already have it had quota.
  for (const partition of Array.from(free.keys())) {
    for (const share of shares.toSorted((one, other) => one.taken.size - other.taken.size)) {
      take({ ...share, quota: Infinity }, [partition]);
    }
  }
  for (const { subscriber, taken } of shares) {
    subscriber.assignment.push({ topicId, partitions: [...taken].sort((one, other) => one - other) });
    subscriber.load += taken.size;
  }
}
