import { ApiError, type NodeId, type Random } from '@trunkline/kernel';
import type { BrokerImage, PartitionImage } from '../../image/image.js';

/** The input for placing the new partitions of a topic. */
export interface PlacementRequest {
  /** The candidate brokers. Fenced ones are chosen last. */
  readonly brokers: readonly BrokerImage[];
  /** The brokers' current load. Placement adds the new partitions to it. */
  readonly load: Load;
  /** The partitions that the topic has already. */
  readonly existing: readonly PartitionImage[];
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

/** Counts the leaders and replicas on each broker, for one topic or for all. */
export class Load {
  readonly #leaders = new Map<NodeId, number>();
  readonly #replicas = new Map<NodeId, number>();
  /** The number of partitions for each pair of preferred leader and follower. */
  readonly #pairs = new Map<string, number>();

  copy(): Load {
    const copy = new Load();
    for (const [id, leaders] of this.#leaders) copy.#leaders.set(id, leaders);
    for (const [id, replicas] of this.#replicas) copy.#replicas.set(id, replicas);
    for (const [pair, shared] of this.#pairs) copy.#pairs.set(pair, shared);
    return copy;
  }

  /** Adds a partition to the counts, or removes it if `by` is -1. */
  add([leader, ...followers]: readonly NodeId[], by: 1 | -1 = 1): void {
    if (leader === undefined) return;
    count(this.#leaders, leader, by);
    count(this.#replicas, leader, by);
    for (const id of followers) {
      count(this.#replicas, id, by);
      count(this.#pairs, pairOf(leader, id), by);
    }
  }

  leaders(id: NodeId): number {
    return this.#leaders.get(id) ?? 0;
  }

  replicas(id: NodeId): number {
    return this.#replicas.get(id) ?? 0;
  }

  shared(leader: NodeId, follower: NodeId): number {
    return this.#pairs.get(pairOf(leader, follower)) ?? 0;
  }
}

/**
 * Chooses brokers for new partitions.
 *
 * The first replica is the preferred leader: the unfenced broker with the fewest leaders in this topic, then in all
 * topics. Followers go to racks that the partition does not use yet, then to unfenced brokers, then to those with the
 * least load and the fewest partitions of the same leader, so that a failed leader's partitions spread over all other
 * brokers. Ties are broken at random.
 *
 * @throws {ApiError} INVALID_REPLICATION_FACTOR if there are too few brokers or all are fenced. NOT_CONTROLLER if there
 * is none, which means that the last broker is shutting down and a retry will succeed after its restart.
 */
export function placeReplicas(request: PlacementRequest, random: Random): readonly (readonly NodeId[])[] {
  const { brokers, load, existing, partitionCount, replicationFactor } = request;
  if (brokers.length === 0)
    throw new ApiError('NOT_CONTROLLER', 'No broker is available for new replicas; retry later');
  if (replicationFactor > brokers.length) {
    const message = `Replication factor ${replicationFactor} is larger than the number of brokers, ${brokers.length}`;
    throw new ApiError('INVALID_REPLICATION_FACTOR', message);
  }
  const candidates = shuffled(brokers, random);
  if (candidates.every(({ fenced }) => fenced)) throw new ApiError('INVALID_REPLICATION_FACTOR', 'No broker is up');
  const ofTopic = new Load();
  for (const { replicas } of existing) ofTopic.add(replicas);
  return Array.from({ length: partitionCount }, () => {
    const replicas = placeOne(candidates, replicationFactor, ofTopic, load);
    ofTopic.add(replicas);
    load.add(replicas);
    return replicas;
  });
}

function placeOne(
  brokers: readonly BrokerImage[],
  replicationFactor: number,
  ofTopic: Load,
  ofAll: Load,
): readonly NodeId[] {
  const leader = lowestRanked(brokers, ({ id, fenced }) => [
    Number(fenced),
    ofTopic.leaders(id),
    ofTopic.replicas(id),
    ofAll.leaders(id),
    ofAll.replicas(id),
  ]);
  const chosen = [leader];
  while (chosen.length < replicationFactor) {
    const left = brokers.filter((broker) => !chosen.includes(broker));
    const next = lowestRanked(left, ({ id, rack, fenced }) => [
      chosen.filter((other) => other.rack === rack).length,
      Number(fenced),
      ofTopic.replicas(id),
      ofTopic.shared(leader.id, id),
      ofAll.shared(leader.id, id),
      ofAll.replicas(id),
    ]);
    chosen.push(next);
  }
  return chosen.map(({ id }) => id);
}

/** Returns the first broker with the lowest rank. Ranks are compared lexicographically. */
function lowestRanked(
  brokers: readonly BrokerImage[],
  rankOf: (broker: BrokerImage) => readonly number[],
): BrokerImage {
  const ranked = brokers.map((broker) => ({ broker, rank: rankOf(broker) }));
  return ranked.reduce((best, one) => (isLess(one.rank, best.rank) ? one : best)).broker;
}

function isLess(left: readonly number[], right: readonly number[]): boolean {
  const position = left.findIndex((value, index) => value !== right[index]);
  return position !== -1 && (left[position] ?? 0) < (right[position] ?? 0);
}

function shuffled<T>(values: readonly T[], random: Random): readonly T[] {
  const left = [...values];
  return values.flatMap(() => left.splice(random.below(left.length), 1));
}

function count<Key>(counts: Map<Key, number>, key: Key, by: 1 | -1): void {
  const now = (counts.get(key) ?? 0) + by;
  if (now === 0) counts.delete(key);
  else counts.set(key, now);
}

function pairOf(leader: NodeId, follower: NodeId): string {
  return `${leader}:${follower}`;
}
