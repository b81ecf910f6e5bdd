import type { TopicPartition } from '../../topic-partition.js';

/** The racks of the brokers that hold replicas of a partition; empty where they are not known. */
export type RacksOf = (topic: string, partition: number) => ReadonlySet<string>;

/** A group member as the leader sees it in the JoinGroup response. */
export interface GroupPeer {
  readonly memberId: string;
  readonly instanceId: string | undefined;
  readonly rack: string | undefined;
  readonly topics: readonly string[];
  /** The partitions that it currently owns. Empty for eager members, which revoke everything before joining. */
  readonly owned: readonly TopicPartition[];
  /** The generation in which it got those partitions; -1 if none or not reported. */
  readonly generation: number;
  /** The user data that the member's assignor of the same name attached to its subscription. */
  readonly userData: Uint8Array | null;
}

/** This member's own state when it joins. */
export interface LocalMember {
  readonly topics: readonly string[];
  /** The partitions that it owns (cooperative), or owned until it revoked them for this join (eager). */
  readonly held: readonly TopicPartition[];
  readonly generation: number;
}

/** The partitions of each member, by member ID. An omitted member gets none. */
export type GroupAssignment = ReadonlyMap<string, readonly TopicPartition[]>;

/**
 * Assigns partitions to the members of a classic group. The group leader runs it. It must be pure and deterministic.
 *
 * A custom assignor is any object of this shape. Every member of the group must have it under the same `name`.
 */
export interface Assignor {
  /** The protocol name in JoinGroup. Other clients know `range`, `roundrobin`, `sticky` and `cooperative-sticky`. */
  readonly name: string;
  /**
   * With `eager`, members revoke everything before they join. With `cooperative` (KIP-429) they keep consuming, and the
   * assignor must not assign a partition that another member still owns.
   */
  readonly protocol: 'eager' | 'cooperative';
  /** Returns the user data to attach to the subscription. Default: none. */
  userData?(own: LocalMember): Uint8Array | null;
  /**
   * `partitionsOf` returns a topic's partition count, or 0 if it does not exist. `racksOf` returns the racks of a
   * partition's replicas (KIP-881); it is omitted or returns an empty set if they are unknown.
   */
  assign(peers: readonly GroupPeer[], partitionsOf: (topic: string) => number, racksOf?: RacksOf): GroupAssignment;
}

/** Sorts members like Java's assignors: static members by instance ID first, then the others by member ID. */
export function inOrder(peers: readonly GroupPeer[]): GroupPeer[] {
  return peers.toSorted((left, right) => {
    if (left.instanceId !== undefined && right.instanceId !== undefined) {
      return compare(left.instanceId, right.instanceId);
    }
    if (left.instanceId !== undefined) return -1;
    if (right.instanceId !== undefined) return 1;
    return compare(left.memberId, right.memberId);
  });
}

/** Returns all subscribed topics, sorted by UTF-16 code units as in Java. */
export function topicsOf(peers: readonly GroupPeer[]): string[] {
  return [...new Set(peers.flatMap(({ topics }) => topics))].toSorted(compare);
}

export function compare(left: string, right: string): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}
