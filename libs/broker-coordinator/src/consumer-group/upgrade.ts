import type { Uuid } from '@trunkline/kernel';
import type { LiveGroup } from '../group/live-group.js';
import { type LiveMember, metadataFor } from '../group/live-member.js';
import { joinError, respondToJoin, respondToSync, syncError } from '../group/rebalance.js';
import { CONSUMER_PROTOCOL_TYPE } from '../group/subscription.js';
import { type ClassicSubscription, readAssignment, readSubscription } from './classic-formats.js';
import type { ConsumerDecision } from './consumer-decision.js';
import { type Partitions, addOwned, addPartition, contains, ownedSince } from './partitions.js';

interface UpgradedMember {
  readonly member: LiveMember;
  readonly subscription: ClassicSubscription;
  readonly assigned: Partitions;
}

/**
 * Drafts a consumer group with the members of a classic group. The generation becomes their epoch, and they keep their
 * partitions. Returns the reason if the group cannot be converted.
 */
export function draftUpgrade(decision: ConsumerDecision, classic: LiveGroup): string | undefined {
  const { draft, config, context, topics } = decision;
  if (!config.allowsUpgrade) return 'group.consumer.migration.policy does not allow it';
  if (classic.protocolType !== CONSUMER_PROTOCOL_TYPE) return 'its members are not consumers';
  if (classic.members.size > config.sizeMax) return 'it has more members than group.consumer.max.size allows';
  const stored = new Map(context.stored.get(classic.groupId)?.group?.members.map((each) => [each.memberId, each]));
  const members: UpgradedMember[] = [];
  const taken = new Map<Uuid, Set<number>>();
  for (const member of classic.members.values()) {
    const subscription = readSubscription(member.protocols[0]!.metadata, topics);
    const assigned = readAssignment(stored.get(member.memberId)?.assignment ?? new Uint8Array(0), topics);
    if (subscription === undefined || assigned === undefined) return 'it uses a custom assignor with its own data';
    members.push({ member, subscription, assigned });
    for (const [topicId, partitions] of assigned) for (const index of partitions) addPartition(taken, topicId, index);
  }
  const epoch = Math.max(classic.generation, 1);
  for (const { member, subscription, assigned } of members) {
    const { memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = member;
    const { topicNames, rackId } = subscription;
    const identity = { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs };
    draft.setMember(memberId, {
      ...identity,
      topicNames,
      regex: '',
      assignor: null,
      classic: { sessionTimeoutMs, protocols },
    });
    draft.setTarget(memberId, assigned);
    // A cooperative consumer may still be revoking what the last generation took from it and gave to no other member.
    const revoking = new Map<Uuid, Map<number, number>>();
    const owned = readSubscription(metadataFor(member, classic.protocol), topics)?.owned ?? subscription.owned;
    for (const [topicId, partitions] of owned) {
      for (const index of partitions) if (!contains(taken, topicId, index)) addOwned(revoking, topicId, index, epoch);
    }
    const state = revoking.size === 0 ? 'stable' : 'unrevoked';
    draft.setAssignment(memberId, {
      epoch,
      previousEpoch: epoch,
      state,
      assigned: ownedSince(assigned, epoch),
      revoking,
    });
  }
  draft.setTargetEpoch(epoch, context.now.wallMs);
  draft.setEpoch(epoch, 0n);
  return undefined;
}

/**
 * Ends a classic group after the records of its successor. Until its tombstone is in the log, the classic group is the
 * valid one. Parked requests are told to join again.
 */
export function retireClassicGroup(decision: ConsumerDecision, classic: LiveGroup): void {
  const { context, host, group } = decision;
  const { groupId } = classic;
  for (const member of classic.members.values()) {
    respondToJoin(context, member, joinError('REBALANCE_IN_PROGRESS', member.memberId));
    respondToSync(context, member, syncError('REBALANCE_IN_PROGRESS'));
    if (group.member(member.memberId) !== undefined) decision.restartSession(member.memberId);
  }
  if (context.stored.get(groupId)?.group) context.record({ kind: 'group', groupId, value: null });
  host.setClassicGroup(groupId, undefined);
}
