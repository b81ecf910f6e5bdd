import { ApiError } from '@trunkline/kernel';
import { decodeAssignment, decodeSubscription, encodeSubscription } from '@trunkline/kafka-protocol';
import type { LiveGroup } from './live-group.js';
import { type Absence, type LiveMember, metadataFor } from './live-member.js';
import type { StoredGroups } from './stored-groups.js';
import { CONSUMER_PROTOCOL_TYPE } from './subscription.js';

/** Its leader assigns no partition that another member still owns (KIP-429). */
const COOPERATIVE_PROTOCOL = 'cooperative-sticky';
/** The first version that has a generation. */
const SUBSCRIPTION_VERSION = 2;

/**
 * Returns how a rebalance can complete without a member that only its lease keeps in the group, or undefined if it must
 * wait for that member. The leader sees the member as owning its partitions and subscribing to nothing, so it neither
 * moves those partitions nor adds any.
 */
export function absenceOf(stored: StoredGroups, group: LiveGroup, member: LiveMember): Absence | undefined {
  if (member.lease?.isOverdue !== true || member.awaitingJoin !== undefined || member.instanceId !== null)
    return undefined;
  const isCooperative = member.protocols.every(({ name }) => name === COOPERATIVE_PROTOCOL);
  if (group.protocolType !== CONSUMER_PROTOCOL_TYPE || !isCooperative) return undefined;
  const generation = member.absence?.generation ?? group.generation;
  const assignment = stored.member(group.groupId, member.memberId)?.assignment ?? new Uint8Array(0);
  try {
    const ownedPartitions = reservedPartitions(metadataFor(member, COOPERATIVE_PROTOCOL), assignment);
    const subscription = encodeSubscription(SUBSCRIPTION_VERSION, {
      topics: [],
      userData: null,
      ownedPartitions,
      generationId: group.generation,
    });
    return { generation, assignment, subscription };
  } catch (reason) {
    if (reason instanceof ApiError) return undefined;
    throw reason;
  }
}

/** Its assignment, and the partitions that it owned when it last joined, which it may still be revoking. */
function reservedPartitions(
  subscription: Uint8Array,
  assignment: Uint8Array,
): { topic: string; partitions: number[] }[] {
  const assigned = assignment.byteLength === 0 ? [] : decodeAssignment(assignment).assignedPartitions;
  const byTopic = new Map<string, Set<number>>();
  for (const { topic, partitions } of [...decodeSubscription(subscription).ownedPartitions, ...assigned]) {
    const reserved = byTopic.getOrInsert(topic, new Set());
    for (const partition of partitions) reserved.add(partition);
  }
  return [...byTopic].map(([topic, partitions]) => ({ topic, partitions: [...partitions] }));
}
