import { printable } from '@trunkline/kernel';
import type { ConsumerDecision } from './consumer-decision.js';
import { type MemberMetadata, STATIC_LEAVE_EPOCH } from './consumer-records.js';
import type {
  ConsumerHeartbeatFailure as Failure,
  ConsumerHeartbeatRequest as Request,
  ConsumerHeartbeatResponse as Response,
} from './consumer-requests.js';
import { checkIdentity, isOversized, removeMembers, sameNames, updateMember } from './membership.js';
import {
  NO_PARTITIONS,
  type Partitions,
  fromList,
  isSubset,
  ownedSince,
  samePartitions,
  toList,
} from './partitions.js';
import { reconcile } from './reconcile.js';

/** Handles a ConsumerGroupHeartbeat with epoch -1 or -2. */
export function decideConsumerLeave(decision: ConsumerDecision, request: Request): Response {
  const { memberId, memberEpoch } = request;
  const failure = identityFailure(decision, request);
  if (failure !== undefined) return failure;
  if (memberEpoch === STATIC_LEAVE_EPOCH) {
    // Its partitions wait for a successor until its session expires. What it was revoking is free now.
    const { epoch: previousEpoch, assigned } = decision.group.assignmentOf(memberId);
    const kept = { assigned: ownedSince(assigned, 0), revoking: NO_PARTITIONS };
    decision.draft.setAssignment(memberId, { epoch: memberEpoch, previousEpoch, state: 'stable', ...kept });
    decision.timers.cancel(memberId, 'revoke');
    decision.commit();
  } else removeMembers(decision, [memberId]);
  return { error: 'NONE', memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null };
}

/** Handles a ConsumerGroupHeartbeat that joins or stays: updates the member and the target, then reconciles the two. */
export function decideConsumerHeartbeat(decision: ConsumerDecision, request: Request): Response {
  const { memberId, groupId } = request;
  const owned = request.owned && fromList(request.owned);
  const failure =
    request.memberEpoch === 0
      ? admit(decision, request)
      : (identityFailure(decision, request) ?? epochFailure(decision, request, owned));
  if (failure !== undefined) return failure;
  const member = updatedMetadata(decision.group.member(memberId), request);
  if (request.topicNames !== null && isOversized(decision, memberId, member)) {
    return { error: 'INVALID_REQUEST', message: 'The subscription is too large; subscribe to fewer topics' };
  }
  const hasSubscriptionChanged = updateMember(decision, memberId, member);
  const before = decision.group.assignmentOf(memberId);
  decision.assign(updateMatches(decision, member, request) || hasSubscriptionChanged);
  if (!decision.fitsMemory()) {
    return {
      error: 'POLICY_VIOLATION',
      message: 'The coordinator has no memory for more members, topics or partitions',
    };
  }
  reconcile(decision.draft, memberId, owned);
  const after = decision.group.assignmentOf(memberId);
  decision.commit();
  decision.restartSession(memberId);
  if (after.state !== 'unrevoked') decision.timers.cancel(memberId, 'revoke');
  else if (after !== before) decision.expect(memberId, 'revoke');
  const isKnown =
    !isFullRequest(request) && request.memberEpoch === before.epoch && samePartitions(before.assigned, after.assigned);
  return {
    error: 'NONE',
    memberId,
    memberEpoch: after.epoch,
    heartbeatIntervalMs: Number(decision.host.environment.groupConfig(groupId, 'consumer.heartbeat.interval.ms')),
    assignment: isKnown ? null : toList(after.assigned),
  };
}

/** A member sends all fields when it joins, and after a request that may have lost its response. */
function isFullRequest({ rebalanceTimeoutMs, topicNames, regex, owned }: Request): boolean {
  return rebalanceTimeoutMs !== -1 && (topicNames !== null || regex !== null) && owned !== null;
}

/** Checks that a member may join, and lets a static member succeed its predecessor. A member may always join again. */
function admit(decision: ConsumerDecision, { memberId, instanceId }: Request): Failure | undefined {
  const { group, draft, config, timers } = decision;
  const existing = group.member(memberId);
  const predecessorId = instanceId === null ? undefined : group.idOfInstance(instanceId);
  if (existing !== undefined && (existing.instanceId !== instanceId || existing.classic !== null)) {
    // The id now stands for a different member, which must not inherit an instance id or the classic protocol's timers.
    if (predecessorId !== undefined || instanceId !== null || existing.instanceId !== null) {
      return { error: 'FENCED_INSTANCE_ID', message: `Member ${printable(memberId)} has a different instance id` };
    }
    timers.cancel(memberId, 'join');
    timers.cancel(memberId, 'sync');
  }
  if (existing !== undefined) return undefined;
  if (predecessorId === undefined) {
    if (group.size < config.sizeMax) return undefined;
    const message = `The group has reached group.consumer.max.size (${config.sizeMax} members)`;
    return { error: 'GROUP_MAX_SIZE_REACHED', message };
  }
  if (group.member(predecessorId)!.classic === null && group.assignmentOf(predecessorId).epoch !== STATIC_LEAVE_EPOCH) {
    const message = `Instance id ${printable(instanceId ?? '')} is still in use by member ${printable(predecessorId)}`;
    return { error: 'UNRELEASED_INSTANCE_ID', message };
  }
  draft.replaceMember(predecessorId, memberId);
  return undefined;
}

function identityFailure({ group }: ConsumerDecision, { memberId, instanceId }: Request): Failure | undefined {
  const error = checkIdentity(group, memberId, instanceId);
  if (error === 'FENCED_INSTANCE_ID') {
    return { error, message: `Instance id ${printable(instanceId ?? '')} belongs to another member` };
  }
  if (error === 'NONE' && group.member(memberId)?.classic === null) return undefined;
  const message = `Member ${printable(memberId)} is not a member of group ${printable(group.groupId)}`;
  return { error: 'UNKNOWN_MEMBER_ID', message };
}

/** The previous epoch is accepted after a lost response, if the member owns nothing that it should have revoked. */
function epochFailure({ group }: ConsumerDecision, request: Request, owned: Partitions | null): Failure | undefined {
  const { epoch, previousEpoch, assigned } = group.assignmentOf(request.memberId);
  const { memberEpoch } = request;
  if (memberEpoch === epoch) return undefined;
  if (memberEpoch < epoch && memberEpoch === previousEpoch && owned !== null && isSubset(owned, assigned)) {
    return undefined;
  }
  const message = `The member has epoch ${epoch}, not ${memberEpoch}; it must give up its partitions and join again`;
  return { error: 'FENCED_MEMBER_EPOCH', message };
}

function updatedMetadata(before: MemberMetadata | undefined, request: Request): MemberMetadata {
  const { clientId, clientHost, rebalanceTimeoutMs, topicNames } = request;
  // A join states the entire subscription. A static member does not inherit that of its predecessor.
  const kept = request.memberEpoch === 0 ? undefined : before;
  return {
    instanceId: request.instanceId ?? kept?.instanceId ?? null,
    rackId: request.rackId ?? kept?.rackId ?? null,
    clientId,
    clientHost,
    topicNames: topicNames === null ? (kept?.topicNames ?? []) : [...new Set(topicNames)].toSorted(),
    regex: request.regex ?? kept?.regex ?? '',
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? kept!.rebalanceTimeoutMs : rebalanceTimeoutMs,
    assignor: request.assignor ?? kept?.assignor ?? null,
    classic: null,
  };
}

/** Drafts the topics that the member's regular expression matches. Returns whether they have changed. */
function updateMatches({ group, draft }: ConsumerDecision, { regex }: MemberMetadata, { resolved }: Request): boolean {
  if (resolved?.regex !== regex) return false;
  const known = group.matchesOf(regex);
  if (known !== undefined && sameNames(known.topicNames, resolved.matches.topicNames)) return false;
  if (resolved.isPerMember === true && known !== undefined && known.version >= resolved.matches.version) return false;
  draft.write({ kind: 'consumer-regex', groupId: group.groupId, key: regex, value: resolved.matches });
  return true;
}
