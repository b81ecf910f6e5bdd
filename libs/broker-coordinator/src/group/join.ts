import { type LiveGroup, sameProtocols } from './live-group.js';
import { type LiveMember, memberOfRequest, metadataFor, protocolBytes } from './live-member.js';
import {
  respondToJoin,
  respondToSync,
  completeJoinIfAllJoined,
  dropMember,
  joinResponse,
  joinError,
  joinedMembers,
  membersChanged,
  prepareRebalance,
  recordGroup,
  restartSession,
  syncError,
} from './rebalance.js';
import type { GroupError, JoinAnswer, JoinRequest } from './requests.js';
import type { Reply } from '../state-machine.js';
import { CONSUMER_PROTOCOL_TYPE, subscribedTopics } from './subscription.js';
import type { DecisionContext } from './decision-context.js';

/** Validates the fields of a JoinGroup request that do not depend on the group. */
export function validateJoin(context: DecisionContext, request: JoinRequest): GroupError {
  const { sessionTimeoutMs } = request;
  const { sessionTimeoutMsMin, sessionTimeoutMsMax } = context.config;
  if (request.groupId === '') return 'INVALID_GROUP_ID';
  if (sessionTimeoutMs < sessionTimeoutMsMin || sessionTimeoutMs > sessionTimeoutMsMax)
    return 'INVALID_SESSION_TIMEOUT';
  return 'NONE';
}

/** Handles JoinGroup. The response is sent immediately, or when the join phase of the rebalance completes. */
export function decideJoin(
  context: DecisionContext,
  group: LiveGroup,
  request: JoinRequest,
  reply: Reply<JoinAnswer>,
): void {
  const { memberId, protocolType, protocols } = request;
  if (!hasCapacity(context, group, request)) {
    dropMember(context, group, memberId);
    completeJoinIfAllJoined(context, group);
    context.respond(reply, joinError('GROUP_MAX_SIZE_REACHED', ''));
  } else if (!group.accepts(protocolType, protocols)) {
    context.respond(reply, joinError('INCONSISTENT_GROUP_PROTOCOL', memberId));
  } else if (memberId === '') joinWithoutId(context, group, request, reply);
  else if (group.pendingIds.has(memberId) && request.instanceId === null)
    addMember(context, group, memberId, request, reply);
  else joinWithId(context, group, request, reply);
}

/**
 * Checks the size limits. During a rebalance only members that have already rejoined count, so a group that exceeds a
 * lowered limit drops the members that rejoin last.
 */
function hasCapacity(context: DecisionContext, group: LiveGroup, request: JoinRequest): boolean {
  const { groupSizeMax, groupRecordBytesMax } = context.config;
  const member = group.members.get(request.memberId);
  const previousBytes = member === undefined ? 0 : protocolBytes(member.protocols);
  const bytes = group.protocolBytes - previousBytes + protocolBytes(request.protocols);
  if (bytes > groupRecordBytesMax / 2) return false;
  if (group.phase === 'Empty') return true;
  if (group.phase === 'PreparingRebalance') {
    return member?.awaitingJoin !== undefined || group.awaitingJoinCount < groupSizeMax;
  }
  return member !== undefined || group.members.size < groupSizeMax;
}

function joinWithoutId(
  context: DecisionContext,
  group: LiveGroup,
  request: JoinRequest,
  reply: Reply<JoinAnswer>,
): void {
  const { instanceId } = request;
  const memberId = newMemberId(request);
  if (instanceId !== null) {
    const known = group.idOfInstance(instanceId);
    if (known === undefined) addMember(context, group, memberId, request, reply);
    else replaceStaticMember(context, group, known, memberId, request, reply);
  } else if (!request.idRequired) addMember(context, group, memberId, request, reply);
  else if (group.pendingIds.size >= context.config.pendingMemberIdsMax) {
    context.respond(reply, joinError('COORDINATOR_NOT_AVAILABLE', ''));
  } else {
    group.pendingIds.set(memberId, context.now.monotonicMs + request.sessionTimeoutMs);
    context.respond(reply, joinError('MEMBER_ID_REQUIRED', memberId));
  }
}

/** Maximum length, in UTF-16 units, of the client-supplied prefix of a member id. */
const MEMBER_ID_PREFIX_LENGTH_MAX = 255;

/** The id for a member that joins without one. */
export function newMemberId({ instanceId, clientId, freshId }: JoinRequest): string {
  return `${(instanceId ?? clientId).slice(0, MEMBER_ID_PREFIX_LENGTH_MAX)}-${freshId}`;
}

function addMember(
  context: DecisionContext,
  group: LiveGroup,
  memberId: string,
  request: JoinRequest,
  reply: Reply<JoinAnswer>,
): void {
  const member = memberOfRequest(memberId, request);
  member.awaitingJoin = reply;
  member.sessionDeadlineMs = context.now.monotonicMs + context.config.newMemberJoinTimeoutMs;
  if (group.members.size === 0) group.protocolType = request.protocolType;
  group.add(member);
  if (group.initialDelay !== undefined) group.initialDelay.memberAdded = true;
  membersChanged(context, group);
}

function joinWithId(context: DecisionContext, group: LiveGroup, request: JoinRequest, reply: Reply<JoinAnswer>): void {
  const { memberId, instanceId, protocols } = request;
  const error = group.check(memberId, instanceId);
  const member = group.members.get(memberId);
  if (error !== 'NONE' || member === undefined || group.phase === 'Empty') {
    context.respond(reply, joinError(error === 'NONE' ? 'UNKNOWN_MEMBER_ID' : error, memberId));
    return;
  }
  // A leader that rejoins a stable group has seen a change that member metadata does not show, such as new partitions.
  const forcesRebalance = (group.phase === 'Stable' && group.leader === memberId) || member.absence !== undefined;
  if (group.phase !== 'PreparingRebalance' && !forcesRebalance && sameProtocols(member.protocols, protocols)) {
    context.respond(reply, joinResponse(group, member));
    return;
  }
  waitForJoin(context, group, member, request, reply);
  membersChanged(context, group);
}

function waitForJoin(
  context: DecisionContext,
  group: LiveGroup,
  member: LiveMember,
  request: JoinRequest,
  reply: Reply<JoinAnswer>,
): void {
  respondToJoin(context, member, joinError('REBALANCE_IN_PROGRESS', member.memberId)); // A retry supersedes the parked request.
  group.setProtocols(member, request.protocols);
  member.sessionTimeoutMs = request.sessionTimeoutMs;
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs;
  member.awaitingJoin = reply;
}

/** Handles a static member that rejoins without its member id (KIP-345): issues a new id and fences the old one. */
function replaceStaticMember(
  context: DecisionContext,
  group: LiveGroup,
  oldId: string,
  newId: string,
  request: JoinRequest,
  reply: Reply<JoinAnswer>,
): void {
  const old = group.members.get(oldId)!;
  const topicsBefore = topicsOf(group, old);
  const leaderBefore = group.leader ?? '';
  respondToJoin(context, old, joinError('FENCED_INSTANCE_ID', oldId));
  respondToSync(context, old, syncError('FENCED_INSTANCE_ID'));
  const member = group.replace(old, newId);
  member.lease = undefined; // It belongs to the earlier process.
  const { phase } = group;
  waitForJoin(context, group, member, request, reply);
  restartSession(context, member);
  if (phase === 'PreparingRebalance') completeJoinIfAllJoined(context, group);
  else if (phase === 'CompletingRebalance')
    prepareRebalance(context, group); // The leader is computing an assignment for the old id.
  else if (group.electProtocol() !== group.protocol || topicsOf(group, member) !== topicsBefore) {
    membersChanged(context, group);
  } else keepGeneration(context, group, member, oldId, leaderBefore, request);
}

/**
 * Returns a member's subscribed topics as a comparable string. The rest of the metadata is ignored, because sticky
 * assignors report their owned partitions there, and a restarted member owns none.
 */
function topicsOf(group: LiveGroup, member: LiveMember): string | undefined {
  if (group.protocolType !== CONSUMER_PROTOCOL_TYPE) return undefined;
  return subscribedTopics(metadataFor(member, group.protocol))?.toSorted().join(' ');
}

/** Transfers the old member id's assignment to the new id, without a rebalance. */
function keepGeneration(
  context: DecisionContext,
  group: LiveGroup,
  member: LiveMember,
  oldId: string,
  leaderBefore: string,
  request: JoinRequest,
): void {
  const { stored } = context;
  const assignmentOf = (memberId: string): Uint8Array =>
    stored.member(group.groupId, memberId === member.memberId ? oldId : memberId)?.assignment ?? new Uint8Array(0);
  recordGroup(context, group, assignmentOf);
  const isLeader = group.leader === member.memberId;
  // Before v9 there is no SkipAssignment flag, so the response names the old id as leader to stop the member assigning.
  const response = request.mayBeToldToSkip
    ? { ...joinResponse(group, member), members: isLeader ? joinedMembers(group) : [], skipAssignment: isLeader }
    : { ...joinResponse(group, member), members: [], leader: leaderBefore };
  respondToJoin(context, member, response);
}
