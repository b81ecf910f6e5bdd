import type { Reply } from '../state-machine.js';
import type { LiveGroup } from './live-group.js';
import { respondToSync, prepareRebalance, recordGroup, restartSession, syncError } from './rebalance.js';
import type { GroupError, SyncAnswer, SyncRequest } from './requests.js';
import type { DecisionContext } from './decision-context.js';

const NO_BYTES = new Uint8Array(0);

/** Handles SyncGroup: a member requests its assignment, and the leader supplies the assignments of all members. */
export function decideSync(
  context: DecisionContext,
  group: LiveGroup,
  request: SyncRequest,
  reply: Reply<SyncAnswer>,
): void {
  const error = validateSync(group, request);
  if (error !== 'NONE') {
    context.respond(reply, syncError(error));
    return;
  }
  const { memberId } = request;
  const member = group.members.get(memberId)!;
  group.pendingSync.delete(memberId);
  if (group.pendingSync.size === 0) group.syncDeadlineMs = undefined;
  if (group.phase === 'Stable') {
    const assignment = context.stored.member(group.groupId, memberId)?.assignment ?? NO_BYTES;
    context.respond(reply, { error: 'NONE', protocolType: group.protocolType, protocol: group.protocol, assignment });
    return;
  }
  respondToSync(context, member, syncError('REBALANCE_IN_PROGRESS')); // A retry supersedes the parked request.
  member.awaitingSync = reply;
  if (group.leader === memberId) becomeStable(context, group, request);
}

function validateSync(group: LiveGroup, request: SyncRequest): GroupError {
  if (group.phase === 'Empty') return 'UNKNOWN_MEMBER_ID';
  const error = group.check(request.memberId, request.instanceId);
  if (error !== 'NONE') return error;
  if (request.generation !== group.generationOf(request.memberId)) return 'ILLEGAL_GENERATION';
  if (differs(request.protocolType, group.protocolType) || differs(request.protocol, group.protocol)) {
    return 'INCONSISTENT_GROUP_PROTOCOL';
  }
  const mustRejoin = group.phase === 'PreparingRebalance' || request.generation !== group.generation;
  return mustRejoin ? 'REBALANCE_IN_PROGRESS' : 'NONE';
}

function differs(requested: string | null, current: string | null): boolean {
  return requested !== null && current !== null && requested !== current;
}

/** Writes the generation with its assignments, and responds to all parked SyncGroup requests. */
function becomeStable(context: DecisionContext, group: LiveGroup, request: SyncRequest): void {
  const assignments = new Map(request.assignments.map(({ memberId, assignment }) => [memberId, assignment]));
  const assignmentOf = (memberId: string): Uint8Array =>
    group.members.get(memberId)?.absence?.assignment ?? assignments.get(memberId) ?? NO_BYTES;
  let bytes = group.protocolBytes;
  for (const memberId of group.members.keys()) bytes += assignmentOf(memberId).byteLength;
  if (bytes > context.config.groupRecordBytesMax) {
    for (const member of group.members.values()) respondToSync(context, member, syncError('UNKNOWN_SERVER_ERROR'));
    prepareRebalance(context, group);
    return;
  }
  group.enter('Stable', context.now.wallMs);
  recordGroup(context, group, assignmentOf);
  const { protocolType, protocol } = group;
  for (const member of group.members.values()) {
    if (member.awaitingSync === undefined) continue;
    const assignment = assignmentOf(member.memberId);
    respondToSync(context, member, { error: 'NONE', protocolType, protocol, assignment });
    restartSession(context, member);
  }
}
