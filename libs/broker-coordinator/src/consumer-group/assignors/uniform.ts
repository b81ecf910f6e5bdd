import type { Uuid } from '@trunkline/kernel';
import { type Partitions, addPartition } from '../partitions.js';
import type { AssignedMember, SubscribedTopic } from './assignor.js';
import { type Pool, balance } from './balance.js';

const UNOWNED = -1;

interface TopicOwners {
  readonly topicId: Uuid;
  /** For each partition, the position of its owner among the pool's subscribers. */
  readonly owners: Int32Array;
}

interface TopicPool extends Pool {
  size: number;
  readonly topics: TopicOwners[];
}

/**
 * Spreads the partitions evenly over the members, as far as their subscriptions allow. A partition changes its owner
 * only if the balance requires it.
 */
export function assignUniformly(members: readonly AssignedMember[], topics: readonly SubscribedTopic[]): Partitions[] {
  const pools = poolsOf(members, topics);
  balance(pools, members.length);
  const assignments = members.map(() => new Map<Uuid, Set<number>>());
  for (const pool of pools) {
    dealUnowned(pool, releaseSurplus(pool));
    for (const { topicId, owners } of pool.topics) {
      owners.forEach((at, partition) => addPartition(assignments[pool.subscribers[at]!]!, topicId, partition));
    }
  }
  return assignments;
}

/** Groups the topics by their subscribers, and notes the previous owners that are still subscribed. */
function poolsOf(members: readonly AssignedMember[], topics: readonly SubscribedTopic[]): readonly TopicPool[] {
  const pools = new Map<string, TopicPool>();
  for (const { topic, subscribers } of topics) {
    const key = subscribers.length === members.length ? 'all' : subscribers.join();
    const pool = pools.getOrInsertComputed(key, () => {
      const { length } = subscribers;
      return { size: 0, subscribers, previous: new Int32Array(length), shares: new Int32Array(length), topics: [] };
    });
    const owners = new Int32Array(topic.partitions.length).fill(UNOWNED);
    for (let at = 0; at < subscribers.length; at++) {
      const previous = members[subscribers[at]!]!.previous.get(topic.id);
      if (previous === undefined) continue;
      for (const partition of previous) {
        if (owners[partition] !== UNOWNED) continue; // It has an owner already, or it does not exist.
        owners[partition] = at;
        pool.previous[at]! += 1;
      }
    }
    pool.size += owners.length;
    pool.topics.push({ topicId: topic.id, owners });
  }
  return [...pools.values()];
}

/**
 * Takes from each member what exceeds its share, and returns how many partitions each still needs. It alternates
 * between the topics, so that a member keeps a part of each instead of all of one.
 */
function releaseSurplus({ topics, shares }: TopicPool): Int32Array {
  const needs = shares.slice();
  const largestFirst = topics.toSorted((left, right) => right.owners.length - left.owners.length);
  for (let partition = 0; partition < largestFirst[0]!.owners.length; partition++) {
    for (const { owners } of largestFirst) {
      const at = owners[partition];
      if (at === undefined) break;
      if (at === UNOWNED) continue;
      if (needs[at] === 0) owners[partition] = UNOWNED;
      else needs[at]! -= 1;
    }
  }
  return needs;
}

/** Deals the partitions without an owner round-robin, which spreads each topic over the members. */
function dealUnowned({ topics }: TopicPool, needs: Int32Array): void {
  const queue = [...needs.keys()].filter((at) => needs[at]! > 0);
  let next = 0;
  for (const { owners } of topics) {
    for (let partition = 0; partition < owners.length; partition++) {
      if (owners[partition] !== UNOWNED) continue;
      const at = queue[next++]!;
      owners[partition] = at;
      needs[at]! -= 1;
      if (needs[at]! > 0) queue.push(at);
    }
  }
}
