import { type GroupPeer, type RacksOf, topicsOf } from './assignor.js';

const NONE: ReadonlySet<string> = new Set();

export const noRacks: RacksOf = () => NONE;

/** Whether a partition is rack-local for a member: the member has no rack, or a replica is in its rack. */
export type IsRackLocal = (peer: GroupPeer, topic: string, partition: number) => boolean;

export function rackLocality(racksOf: RacksOf): IsRackLocal {
  return ({ rack }, topic, partition) => hasNoRack(rack) || racksOf(topic, partition).has(rack);
}

/**
 * Whether racks affect the assignment of these topics (KIP-881): some member is in a rack with replicas, and not every
 * partition has replicas in all racks. Matches Java's `useRackAwareAssignment`.
 */
export function racksMatter(
  peers: readonly GroupPeer[],
  topics: readonly string[],
  partitionsOf: (topic: string) => number,
  racksOf: RacksOf,
): boolean {
  const own = new Set(peers.map(({ rack }) => rack).filter((rack) => !hasNoRack(rack)));
  if (own.size === 0) return false;
  const all = new Set<string>();
  const sets: ReadonlySet<string>[] = [];
  for (const topic of topics) {
    for (let partition = 0; partition < partitionsOf(topic); partition++) {
      const racks = racksOf(topic, partition);
      sets.push(racks);
      for (const rack of racks) all.add(rack);
    }
  }
  return [...all].some((rack) => own.has(rack)) && sets.some(({ size }) => size < all.size);
}

/** Returns {@link rackLocality} if racks affect the members' topics, and undefined otherwise. */
export function rackLocalityFor(
  peers: readonly GroupPeer[],
  partitionsOf: (topic: string) => number,
  racksOf: RacksOf,
): IsRackLocal | undefined {
  return racksMatter(peers, topicsOf(peers), partitionsOf, racksOf) ? rackLocality(racksOf) : undefined;
}

function hasNoRack(rack: string | undefined): rack is undefined {
  return rack === undefined || rack === '';
}
