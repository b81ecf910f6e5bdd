import type { Reply } from '../state-machine.js';
import { absenceOf } from './absent-members.js';
import type { LiveGroup } from './live-group.js';
import type { LiveMember } from './live-member.js';
import {
  completeJoinIfAllJoined,
  dropMember,
  joinDeadlinePassed,
  membersChanged,
  prepareRebalance,
  restartSession,
} from './rebalance.js';
import type { GroupError, HeartbeatClaim, LeaveAnswer, LeaveRequest } from './requests.js';
import type { DecisionContext } from './decision-context.js';

/** Handles Heartbeat: extends the member's session, and reports a rebalance that it must join. */
export function decideHeartbeat(context: DecisionContext, group: LiveGroup, claim: HeartbeatClaim): GroupError {
  const error = group.check(claim.memberId, claim.instanceId);
  if (error !== 'NONE') return error;
  if (claim.generation !== group.generationOf(claim.memberId)) return 'ILLEGAL_GENERATION';
  const member = group.members.get(claim.memberId)!;
  member.lease = claim.lease && { ...claim.lease, untilMs: -Infinity, connectedMs: -Infinity, isOverdue: false };
  restartSession(context, member);
  return group.phase === 'PreparingRebalance' || member.absence !== undefined ? 'REBALANCE_IN_PROGRESS' : 'NONE';
}

/** Handles LeaveGroup: members leave, or an administrator removes static members by instance id. */
export function decideLeave(
  context: DecisionContext,
  group: LiveGroup,
  request: LeaveRequest,
  reply: Reply<LeaveAnswer>,
): void {
  const results: LeaveAnswer['members'][number][] = [];
  for (const { memberId, instanceId } of request.members) {
    results.push({ memberId, instanceId, error: leave(context, group, memberId, instanceId) });
  }
  context.respond(reply, { error: 'NONE', members: results });
  if (!results.some(({ error }) => error === 'NONE')) return;
  if (group.phase === 'PreparingRebalance') completeJoinIfAllJoined(context, group);
  else if (group.phase !== 'Empty') membersChanged(context, group);
}

function leave(context: DecisionContext, group: LiveGroup, memberId: string, instanceId: string | null): GroupError {
  if (memberId === '') {
    const current = instanceId === null ? undefined : group.idOfInstance(instanceId);
    if (current === undefined) return 'UNKNOWN_MEMBER_ID';
    dropMember(context, group, current);
    return 'NONE';
  }
  const error = group.pendingIds.has(memberId) ? 'NONE' : group.check(memberId, instanceId);
  if (error === 'NONE') dropMember(context, group, memberId);
  return error;
}

/** Expires pending member ids, sessions, and the join and sync phases. */
export function decideTick(context: DecisionContext, group: LiveGroup): void {
  const nowMs = context.now.monotonicMs;
  for (const [memberId, expiresMs] of group.pendingIds) if (expiresMs <= nowMs) group.pendingIds.delete(memberId);
  completeJoinIfAllJoined(context, group);
  expireSessions(context, group);
  if (group.joinDeadlineMs !== undefined && group.joinDeadlineMs <= nowMs) joinDeadlinePassed(context, group);
  if (group.syncDeadlineMs !== undefined && group.syncDeadlineMs <= nowMs) expireSync(context, group);
}

function expireSessions(context: DecisionContext, group: LiveGroup): void {
  for (const member of group.members.values()) {
    if (member.sessionDeadlineMs === undefined || member.sessionDeadlineMs > context.now.monotonicMs) continue;
    const isParked = member.awaitingJoin !== undefined || member.awaitingSync !== undefined;
    if (isParked && !member.isNew) {
      member.sessionDeadlineMs = undefined; // Its request is parked; the response restarts the session.
      continue;
    }
    if (extendByLease(member, context.now.monotonicMs)) {
      stopWaitingFor(context, group, member);
      continue;
    }
    dropMember(context, group, member.memberId);
    membersChanged(context, group);
  }
}

/** Lets a rebalance continue without an overdue member. If that is its leader, it starts again with another one. */
function stopWaitingFor(context: DecisionContext, group: LiveGroup, member: LiveMember): void {
  const isAssigning = group.phase === 'CompletingRebalance' && group.leader === member.memberId;
  if (isAssigning && absenceOf(context.stored, group, member) !== undefined) prepareRebalance(context, group);
  else completeJoinIfAllJoined(context, group);
}

/** Extends an overdue session until the next check of the member's connection. Returns false if it must expire. */
function extendByLease(member: LiveMember, nowMs: number): boolean {
  const { lease, sessionTimeoutMs } = member;
  if (lease === undefined) return false;
  if (lease.isConnected()) lease.connectedMs = nowMs;
  // A process that wakes up may replace its connection, so it gets some time to do so.
  const endMs = Math.min(lease.untilMs, lease.connectedMs + sessionTimeoutMs / 4);
  if (endMs <= nowMs) return false;
  lease.isOverdue = true;
  member.sessionDeadlineMs = Math.min(endMs, nowMs + sessionTimeoutMs / 10);
  return true;
}

/** Removes the members that have not sent SyncGroup in time, and starts a new rebalance. */
function expireSync(context: DecisionContext, group: LiveGroup): void {
  for (const memberId of group.pendingSync) dropMember(context, group, memberId);
  prepareRebalance(context, group);
}
