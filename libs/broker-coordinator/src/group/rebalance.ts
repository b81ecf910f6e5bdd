import { invariant } from '@trunkline/kernel';
import { absenceOf } from './absent-members.js';
import type { StoredMember } from './group-records.js';
import type { LiveGroup } from './live-group.js';
import { type LiveMember, metadataFor } from './live-member.js';
import type { GroupError, JoinAnswer, JoinedMember, SyncAnswer } from './requests.js';
import type { DecisionContext } from './decision-context.js';

const NO_BYTES = new Uint8Array(0);

export function joinError(error: GroupError, memberId: string): JoinAnswer {
  return {
    error,
    generation: -1,
    protocolType: null,
    protocol: null,
    leader: '',
    skipAssignment: false,
    memberId,
    members: [],
  };
}

export function syncError(error: GroupError): SyncAnswer {
  return { error, protocolType: null, protocol: null, assignment: NO_BYTES };
}

/** Builds the JoinGroup response for the current generation. Only the leader receives the member list. */
export function joinResponse(group: LiveGroup, member: LiveMember): JoinAnswer {
  return {
    error: 'NONE',
    generation: group.generation,
    protocolType: group.protocolType,
    protocol: group.protocol,
    leader: group.leader ?? '',
    skipAssignment: false,
    memberId: member.memberId,
    members: group.leader === member.memberId ? joinedMembers(group) : [],
  };
}

export function joinedMembers(group: LiveGroup): readonly JoinedMember[] {
  return [...group.members.values()].map((member) => ({
    memberId: member.memberId,
    instanceId: member.instanceId,
    metadata: member.absence?.subscription ?? metadataFor(member, group.protocol),
  }));
}

/** Gives a member a full session timeout from now. */
export function restartSession(context: DecisionContext, member: LiveMember): void {
  member.sessionDeadlineMs = context.now.monotonicMs + member.sessionTimeoutMs;
  if (member.lease === undefined) return;
  member.lease.isOverdue = false;
  member.lease.untilMs = context.now.monotonicMs + member.lease.durationMs;
}

export function respondToJoin(context: DecisionContext, member: LiveMember, response: JoinAnswer): void {
  if (member.awaitingJoin === undefined) return;
  context.respond(member.awaitingJoin, response);
  member.awaitingJoin = undefined;
}

export function respondToSync(context: DecisionContext, member: LiveMember, response: SyncAnswer): void {
  if (member.awaitingSync === undefined) return;
  context.respond(member.awaitingSync, response);
  member.awaitingSync = undefined;
}

/** Removes a member and fails its parked requests. The caller decides whether the group rebalances. */
export function dropMember(context: DecisionContext, group: LiveGroup, memberId: string): void {
  const member = group.remove(memberId);
  if (member === undefined) return;
  respondToJoin(context, member, joinError('UNKNOWN_MEMBER_ID', ''));
  respondToSync(context, member, syncError('UNKNOWN_MEMBER_ID'));
}

/** Starts a rebalance after a membership change, or completes the join phase of the one in progress if possible. */
export function membersChanged(context: DecisionContext, group: LiveGroup): void {
  if (group.phase !== 'PreparingRebalance') prepareRebalance(context, group);
  else completeJoinIfAllJoined(context, group);
}

/** Starts a rebalance, in which all members must rejoin. An empty group waits for the initial delay instead. */
export function prepareRebalance(context: DecisionContext, group: LiveGroup): void {
  const nowMs = context.now.monotonicMs;
  for (const member of group.members.values()) {
    if (member.awaitingSync === undefined) continue;
    respondToSync(context, member, syncError('REBALANCE_IN_PROGRESS'));
    restartSession(context, member);
  }
  group.pendingSync.clear();
  group.syncDeadlineMs = undefined;
  const isInitial = group.phase === 'Empty';
  group.enter('PreparingRebalance', context.now.wallMs);
  if (!isInitial) {
    group.initialDelay = undefined;
    group.joinDeadlineMs = nowMs + group.rebalanceTimeoutMs;
    completeJoinIfAllJoined(context, group);
    return;
  }
  const stepMs = context.config.initialRebalanceDelayMs;
  const remainingMs = Math.max(group.rebalanceTimeoutMs - stepMs, 0);
  group.initialDelay = { stepMs, remainingMs, memberAdded: false };
  group.joinDeadlineMs = nowMs + stepMs;
  if (stepMs === 0) completeJoin(context, group);
}

export function completeJoinIfAllJoined(context: DecisionContext, group: LiveGroup): void {
  if (group.phase !== 'PreparingRebalance' || group.initialDelay !== undefined || group.pendingIds.size > 0) return;
  for (const member of group.members.values()) if (isAwaited(context, group, member)) return;
  completeJoin(context, group);
}

function isAwaited(context: DecisionContext, group: LiveGroup, member: LiveMember): boolean {
  return member.awaitingJoin === undefined && absenceOf(context.stored, group, member) === undefined;
}

/** Completes the join phase at its deadline, or extends the initial delay if members are still arriving. */
export function joinDeadlinePassed(context: DecisionContext, group: LiveGroup): void {
  const delay = group.initialDelay;
  if (delay === undefined || !delay.memberAdded || delay.remainingMs === 0) {
    completeJoin(context, group);
    return;
  }
  const stepMs = Math.min(context.config.initialRebalanceDelayMs, delay.remainingMs);
  group.initialDelay = { stepMs, remainingMs: Math.max(delay.remainingMs - delay.stepMs, 0), memberAdded: false };
  group.joinDeadlineMs = context.now.monotonicMs + stepMs;
}

/**
 * Completes the join phase. Dynamic members that did not rejoin are removed; static ones stay until their session
 * expires, and absent ones until their lease ends. The next generation starts and the parked joins get their responses.
 * If no member is left, the group is recorded as empty.
 */
function completeJoin(context: DecisionContext, group: LiveGroup): void {
  group.initialDelay = undefined;
  group.joinDeadlineMs = undefined;
  for (const member of group.members.values()) {
    if (isAwaited(context, group, member) && member.instanceId === null) dropMember(context, group, member.memberId);
  }
  if (group.members.size === 0) {
    becomeEmpty(context, group);
    return;
  }
  if (!electLeader(group)) {
    group.joinDeadlineMs = context.now.monotonicMs + group.rebalanceTimeoutMs;
    return;
  }
  for (const member of group.members.values()) member.absence = absenceOf(context.stored, group, member);
  group.generation += 1;
  group.protocol = group.electProtocol();
  group.updateSubscribedTopics();
  group.enter('CompletingRebalance', context.now.wallMs);
  for (const member of group.members.values()) {
    if (member.absence !== undefined) continue;
    respondToJoin(context, member, joinResponse(group, member));
    restartSession(context, member);
    member.isNew = false;
    group.pendingSync.add(member.memberId);
  }
  group.syncDeadlineMs = context.now.monotonicMs + group.rebalanceTimeoutMs;
}

/** Keeps the leader if it has rejoined, or else picks the oldest member that has. Returns false if none has. */
function electLeader(group: LiveGroup): boolean {
  invariant(group.leader !== null, 'a group with members has a leader');
  if (group.members.get(group.leader)?.awaitingJoin !== undefined) return true;
  for (const member of group.members.values()) {
    if (member.awaitingJoin === undefined) continue;
    group.leader = member.memberId;
    return true;
  }
  return false;
}

function becomeEmpty(context: DecisionContext, group: LiveGroup): void {
  group.generation += 1;
  group.protocol = null;
  group.updateSubscribedTopics();
  group.enter('Empty', context.now.wallMs);
  recordGroup(context, group, () => NO_BYTES);
}

/** Writes the group's current state, with the assignment that `assignmentOf` returns for each member. */
export function recordGroup(
  context: DecisionContext,
  group: LiveGroup,
  assignmentOf: (memberId: string) => Uint8Array,
): void {
  const members = [...group.members.values()].map((member): StoredMember => ({
    memberId: member.memberId,
    instanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    sessionTimeoutMs: member.sessionTimeoutMs,
    subscription: metadataFor(member, group.protocol),
    assignment: assignmentOf(member.memberId),
  }));
  const { groupId, generation, protocol, leader, sinceMs } = group;
  const protocolType = group.protocolType ?? '';
  context.record({ kind: 'group', groupId, value: { protocolType, generation, protocol, leader, sinceMs, members } });
}
