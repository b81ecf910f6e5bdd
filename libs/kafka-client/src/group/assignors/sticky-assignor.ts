import { CooperativeStickyUserData, Reader, StickyUserData, decodeBody, encodeBody } from '@trunkline/kafka-protocol';
import { concatBytes } from '@trunkline/kernel';
import type { Assignor, GroupPeer } from './assignor.js';
import { ownersOf, assignSticky } from './sticky-assignment.js';
import { asTopicArray, fromTopicArray, nameOfPartition } from '../../topic-partition.js';

/**
 * Kafka's `sticky` assignor (KIP-54): balanced with few moves, but eager. The previous assignment is sent as user data.
 */
export const stickyAssignor: Assignor = {
  name: 'sticky',
  protocol: 'eager',
  userData: ({ held, generation }) =>
    concatBytes(encodeBody(StickyUserData, 1, { previousAssignment: asTopicArray(held), generation })),
  assign: (peers, partitionsOf, racksOf) => assignSticky(peers.map(withPrevious), partitionsOf, racksOf),
};

/**
 * Kafka's `cooperative-sticky` assignor (KIP-429): like `sticky`, but members keep consuming during a rebalance. A
 * partition that another member still owns stays unassigned until that member has revoked it and rejoined.
 */
export const cooperativeStickyAssignor: Assignor = {
  name: 'cooperative-sticky',
  protocol: 'cooperative',
  userData: ({ generation }) => concatBytes(encodeBody(CooperativeStickyUserData, 0, { generation })),
  assign(peers, partitionsOf, racksOf) {
    const members = peers.map(withGeneration);
    const target = assignSticky(members, partitionsOf, racksOf);
    const claimed = claimsOf(members);
    const owners = ownersOf(members, partitionsOf);
    for (const [memberId, partitions] of target) {
      target.set(
        memberId,
        partitions.filter((partition) => {
          const name = nameOfPartition(partition);
          const claims = claimed.get(name);
          if (claims === undefined) return true;
          // A member that claims a partition is still consuming it, so it moves only once no other member claims it.
          return owners.get(name) === memberId || (claims.size === 1 && claims.has(memberId));
        }),
      );
    }
    return target;
  },
};

function claimsOf(peers: readonly GroupPeer[]): Map<string, Set<string>> {
  const claimed = new Map<string, Set<string>>();
  for (const { memberId, owned } of peers) {
    for (const partition of owned) {
      const name = nameOfPartition(partition);
      claimed.getOrInsert(name, new Set()).add(memberId);
    }
  }
  return claimed;
}

/** Malformed user data from another client counts as owning nothing, as in Java. */
function withPrevious(peer: GroupPeer): GroupPeer {
  if (peer.userData === null || peer.userData.byteLength === 0) return peer;
  for (const version of [1, 0]) {
    try {
      const { previousAssignment, generation } = decodeBody(StickyUserData, version, peer.userData);
      return { ...peer, owned: fromTopicArray(previousAssignment), generation };
    } catch {
      // Try the next older version.
    }
  }
  return { ...peer, owned: [], generation: -1 };
}

/** The generation is in the subscription from version 2 on, and in the user data before that. */
function withGeneration(peer: GroupPeer): GroupPeer {
  if (peer.generation >= 0 || peer.userData === null || peer.userData.byteLength === 0) return peer;
  try {
    const reader = new Reader(peer.userData, 'CooperativeStickyUserData');
    return { ...peer, generation: CooperativeStickyUserData.read(reader, 0).generation };
  } catch {
    return peer;
  }
}
