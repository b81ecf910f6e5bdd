/** The partitions of all topics that have the same subscribers. For balancing, they are interchangeable. */
export interface Pool {
  readonly size: number;
  /** Member indexes. */
  readonly subscribers: readonly number[];
  /** For each subscriber, how many of the pool's partitions it had before. */
  readonly previous: Int32Array;
  /** For each subscriber, how many it gets. `balance` fills this in. */
  readonly shares: Int32Array;
}

/**
 * Subscriptions that one call may examine while it improves the balance. Only groups with hundreds of different
 * subscriptions reach it. Their assignment is complete all the same, and later epochs continue to improve it.
 */
const STEPS_MAX = 3_000_000;

/**
 * Decides how many partitions of each pool each member gets. Members keep what they had, unless a partition can be
 * passed, directly or through a chain of members, to a member that has at least two fewer.
 */
export function balance(pools: readonly Pool[], memberCount: number): void {
  const loads = new Int32Array(memberCount);
  for (const pool of pools) setShares(pool, loads, pool.previous);
  // The pools with the fewest choices go first.
  const ordered = pools.toSorted((left, right) => left.subscribers.length - right.subscribers.length);
  for (const pool of ordered) level(pool, loads, pool.previous);
  const stepsPerPass = pools.reduce((sum, { subscribers }) => sum + subscribers.length, 0);
  let steps = 0;
  for (let hasChanged = true; hasChanged && steps < STEPS_MAX; steps += stepsPerPass) {
    hasChanged = false;
    for (const pool of ordered) {
      if (isLevel(pool, loads)) continue;
      level(pool, loads, new Int32Array(pool.subscribers.length));
      steps += pool.subscribers.length * Math.log2(pool.size + 1);
      hasChanged = true;
    }
  }
  if (pools.length === 1) return;
  const memberships = membershipsOf(pools, memberCount);
  while (steps < STEPS_MAX && shiftAlongChain(memberships, loads)) steps += 2 * stepsPerPass + 10 * memberCount;
}

function setShares({ subscribers, shares }: Pool, loads: Int32Array, next: Int32Array): void {
  subscribers.forEach((member, at) => (loads[member]! += next[at]! - shares[at]!));
  shares.set(next);
}

/** Whether no member with a partition of the pool has two more than another of its subscribers. */
function isLevel({ subscribers, shares }: Pool, loads: Int32Array): boolean {
  let lightest = Infinity;
  let heaviestOwner = 0;
  subscribers.forEach((member, at) => {
    lightest = Math.min(lightest, loads[member]!);
    if (shares[at]! > 0) heaviestOwner = Math.max(heaviestOwner, loads[member]!);
  });
  return heaviestOwner - lightest < 2;
}

/** Distributes a pool so that its subscribers' loads are as even as possible, giving each at least its minimum. */
function level(pool: Pool, loads: Int32Array, minimums: Int32Array): void {
  const { size, subscribers, shares, previous } = pool;
  const otherLoads = shares.map((share, at) => loads[subscribers[at]!]! - share);
  const shareAt = (load: number, at: number): number => Math.max(minimums[at]!, load - otherLoads[at]!);
  const totalAt = (load: number): number => shares.reduce((sum, _share, at) => sum + shareAt(load, at), 0);
  // The highest load to which the pool can raise all its subscribers.
  let load = otherLoads.reduce((min, other) => Math.min(min, other));
  for (let highest = load + size; load < highest;) {
    const middle = Math.ceil((load + highest) / 2);
    if (totalAt(middle) <= size) load = middle;
    else highest = middle - 1;
  }
  const next = shares.map((_share, at) => shareAt(load, at));
  // The remainder goes first to members for which it means keeping a partition.
  let remainder = size - totalAt(load);
  for (const had of [previous, shares, undefined]) {
    for (let at = 0; at < next.length && remainder > 0; at++) {
      if (otherLoads[at]! + next[at]! !== load || (had !== undefined && had[at]! <= next[at]!)) continue;
      next[at]! += 1;
      remainder -= 1;
    }
  }
  setShares(pool, loads, next);
}

/** A member's position in a pool. */
interface Membership {
  readonly pool: Pool;
  readonly at: number;
}

/** A member can receive a partition from `giver`. */
interface Link {
  readonly pool: Pool;
  readonly giverAt: number;
  readonly receiverAt: number;
}

function membershipsOf(pools: readonly Pool[], memberCount: number): readonly (readonly Membership[])[] {
  const memberships = Array.from({ length: memberCount }, (): Membership[] => []);
  for (const pool of pools) pool.subscribers.forEach((member, at) => memberships[member]!.push({ pool, at }));
  return memberships;
}

/**
 * Searches for a chain of members in which each can pass a partition to the next, and the last has at least two fewer
 * than the first. Moves one partition along it, or returns false if there is none.
 *
 * Heavier members are searched first. What they reached in vain cannot help a lighter one, so it is not searched again.
 */
function shiftAlongChain(memberships: readonly (readonly Membership[])[], loads: Int32Array): boolean {
  const links = new Map<number, Link | undefined>();
  const searched = new Set<Pool>();
  for (const first of [...loads.keys()].toSorted((left, right) => loads[right]! - loads[left]!)) {
    if (links.has(first)) continue;
    links.set(first, undefined);
    const queue = [first];
    for (const giver of queue) {
      for (const { pool, at: giverAt } of memberships[giver]!) {
        if (pool.shares[giverAt] === 0 || searched.has(pool)) continue;
        searched.add(pool);
        for (const [receiverAt, receiver] of pool.subscribers.entries()) {
          if (links.has(receiver)) continue;
          links.set(receiver, { pool, giverAt, receiverAt });
          if (loads[first]! - loads[receiver]! >= 2) return shift(links, receiver, loads);
          queue.push(receiver);
        }
      }
    }
  }
  return false;
}

function shift(links: ReadonlyMap<number, Link | undefined>, last: number, loads: Int32Array): true {
  let member = last;
  for (let link = links.get(member); link !== undefined; link = links.get(member)) {
    link.pool.shares[link.receiverAt]! += 1;
    link.pool.shares[link.giverAt]! -= 1;
    member = link.pool.subscribers[link.giverAt]!;
  }
  loads[last]! += 1;
  loads[member]! -= 1;
  return true;
}
