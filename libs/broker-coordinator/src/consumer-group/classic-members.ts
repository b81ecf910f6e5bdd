import { newMemberId, validateJoin } from '../group/join.js';
import { joinError, syncError } from '../group/rebalance.js';
import type {
  GroupError,
  JoinAnswer,
  JoinRequest,
  LeaveAnswer,
  LeaveRequest,
  MemberClaim,
  SyncAnswer,
  SyncRequest,
} from '../group/requests.js';
import { CONSUMER_PROTOCOL_TYPE } from '../group/subscription.js';
import { readSubscription, writeAssignment } from './classic-formats.js';
import type { ConsumerDecision } from './consumer-decision.js';
import type { ConsumerGroup } from './consumer-group.js';
import type { MemberMetadata } from './consumer-records.js';
import { commonProtocols, downgrade } from './downgrade.js';
import { checkIdentity, isOversized, removeMembers, updateMember } from './membership.js';
import { availablePartitions, reconcile } from './reconcile.js';
import { isOutdated } from './target-assignment.js';
import { ID_LENGTH_MAX } from './validate-heartbeat.js';

// Members that use the classic protocol in a consumer group. Each rebalances on its own: JoinGroup reconciles it,
// SyncGroup delivers its assignment, and Heartbeat tells it when to join again. Its generation is its member epoch, and
// it is never the leader.

export function decideClassicJoin(decision: ConsumerDecision, request: JoinRequest): JoinAnswer {
  const { group, draft, timers } = decision;
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = request;
  const predecessorId = request.memberId === '' && instanceId !== null ? group.idOfInstance(instanceId) : undefined;
  const error = validateClassicJoin(decision, request, predecessorId);
  if (error !== 'NONE') return joinError(error, request.memberId);
  const subscription = readSubscription(protocols[0]!.metadata, decision.topics);
  if (subscription === undefined) return joinError('INCONSISTENT_GROUP_PROTOCOL', request.memberId);
  const memberId = request.memberId === '' ? newMemberId(request) : request.memberId;
  const { topicNames, rackId, owned } = subscription;
  if (request.memberId === '' && instanceId === null && request.idRequired) {
    if (owned.size > 0) timers.noteIssued(memberId);
    return joinError('MEMBER_ID_REQUIRED', memberId);
  }
  // A removed member must learn that it has lost its partitions, or it could commit for them in its new generation.
  const isRemoved = request.memberId !== '' && group.assignmentOf(memberId).epoch === 0 && !timers.takeIssued(memberId);
  if (isRemoved && owned.size > 0) return joinError('UNKNOWN_MEMBER_ID', memberId);
  const identity = { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs };
  const classic = { sessionTimeoutMs, protocols };
  const member: MemberMetadata = { ...identity, topicNames, regex: '', assignor: null, classic };
  if (isOversized(decision, memberId, member)) return joinError('GROUP_MAX_SIZE_REACHED', '');
  if (predecessorId !== undefined) draft.replaceMember(predecessorId, memberId);
  decision.assign(updateMember(decision, memberId, member));
  if (!decision.fitsMemory()) return joinError('POLICY_VIOLATION', request.memberId);
  reconcile(draft, memberId, owned);
  const generation = decision.group.assignmentOf(memberId).epoch;
  if (predecessorId === undefined || !downgrade(decision)) {
    decision.commit();
    decision.restartSession(memberId);
    timers.cancel(memberId, 'join');
    decision.expect(memberId, 'sync');
  }
  const protocol = protocols[0]!.name;
  return { ...joinError('NONE', memberId), generation, protocolType: CONSUMER_PROTOCOL_TYPE, protocol };
}

function validateClassicJoin(decision: ConsumerDecision, request: JoinRequest, predecessorId?: string): GroupError {
  const { group, context, config } = decision;
  const { memberId, instanceId, protocols } = request;
  const error = validateJoin(context, request);
  if (error !== 'NONE') return error;
  const ids = [memberId, request.clientId, instanceId ?? '', ...protocols.map(({ name }) => name)];
  if (ids.some((id) => id.length > ID_LENGTH_MAX)) return 'INVALID_REQUEST';
  const known = group.member(memberId);
  if (known === undefined && predecessorId === undefined && group.size >= config.sizeMax) {
    return 'GROUP_MAX_SIZE_REACHED';
  }
  const common = commonProtocols(group, predecessorId ?? memberId);
  if (
    request.protocolType !== CONSUMER_PROTOCOL_TYPE ||
    !protocols.some(({ name }) => common?.includes(name) ?? true)
  ) {
    return 'INCONSISTENT_GROUP_PROTOCOL';
  }
  if (memberId === '') return 'NONE';
  if (instanceId !== null) {
    const identityError = checkIdentity(group, memberId, instanceId);
    if (identityError !== 'NONE') return identityError;
  }
  // The ids that MEMBER_ID_REQUIRED hands out are not stored, so a dynamic member may join with an unused id.
  if (known === undefined) return 'NONE';
  return known.classic === null || known.instanceId !== instanceId ? 'UNKNOWN_MEMBER_ID' : 'NONE';
}

export function decideClassicSync(decision: ConsumerDecision, request: SyncRequest): SyncAnswer {
  const { group, timers, topics } = decision;
  const { memberId, protocolType, protocol } = request;
  const error = checkClaim(group, request);
  if (error !== 'NONE') return syncError(error);
  const { name, metadata } = group.member(memberId)!.classic!.protocols[0]!;
  if ((protocolType ?? CONSUMER_PROTOCOL_TYPE) !== CONSUMER_PROTOCOL_TYPE || (protocol ?? name) !== name) {
    return syncError('INCONSISTENT_GROUP_PROTOCOL');
  }
  const { epoch, state, assigned } = group.assignmentOf(memberId);
  // A member that must revoke partitions learns which from this response, so it gets one even if it is behind.
  if (epoch < group.target.epoch && state !== 'unrevoked') return syncError('REBALANCE_IN_PROGRESS');
  timers.cancel(memberId, 'sync');
  decision.restartSession(memberId);
  const assignment = writeAssignment(assigned, metadata, topics);
  return { error: 'NONE', protocolType: CONSUMER_PROTOCOL_TYPE, protocol: name, assignment };
}

/** It writes no records, because it may run while commits of the group are in flight. */
export function decideClassicHeartbeat(decision: ConsumerDecision, claim: MemberClaim): GroupError {
  const { group, timers, topics } = decision;
  const { memberId } = claim;
  const error = checkClaim(group, claim);
  if (error !== 'NONE') return error;
  decision.restartSession(memberId);
  const { epoch, state } = group.assignmentOf(memberId);
  const mustRejoin =
    epoch < group.current.epoch ||
    state === 'unrevoked' ||
    (state === 'unreleased' && availablePartitions(group, memberId).size > 0) ||
    isOutdated(group, topics);
  if (!mustRejoin) return 'NONE';
  if (!timers.has(memberId, 'join')) decision.expect(memberId, 'join');
  return 'REBALANCE_IN_PROGRESS';
}

/** Administrators use LeaveGroup too, so it removes members of either protocol. */
export function decideClassicLeave(decision: ConsumerDecision, request: LeaveRequest): LeaveAnswer {
  const { group } = decision;
  const leaving = new Set<string>();
  const members = request.members.map(({ memberId, instanceId }) => {
    const id = memberId === '' && instanceId !== null ? (group.idOfInstance(instanceId) ?? '') : memberId;
    const error = checkIdentity(group, id, instanceId);
    if (error === 'NONE') leaving.add(id);
    return { memberId, instanceId, error };
  });
  removeMembers(decision, [...leaving]);
  return { error: 'NONE', members };
}

function checkClaim(group: ConsumerGroup, { memberId, instanceId, generation }: MemberClaim): GroupError {
  const error = checkIdentity(group, memberId, instanceId);
  if (error !== 'NONE') return error;
  if (group.member(memberId)!.classic === null) return 'UNKNOWN_MEMBER_ID';
  return generation === group.assignmentOf(memberId).epoch ? 'NONE' : 'ILLEGAL_GENERATION';
}
