import type { LeaveAnswer } from '@trunkline/broker-coordinator';
import { LeaveGroup, type LeaveGroupRequest, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { requireGroupId } from './group-request.js';

interface Dependencies {
  readonly groups: GroupCoordinator;
}

/** From this version on, several members may leave in one request, each with its own error (KIP-345). */
const BATCH_SINCE = 3;

/**
 * LeaveGroup (13), v0 to v5: removes members and starts a rebalance of their partitions.
 *
 * From v3, an administrator may remove static members by instance id, with an empty member id.
 */
export const leaveGroup = handler<typeof LeaveGroup, Dependencies>({
  api: LeaveGroup,
  async handle(request, components, { apiVersion }) {
    const { groupId } = request;
    requireGroupId(groupId);
    const leaving = { groupId, members: membersOf(request, apiVersion) };
    const response = await components.groups
      .shardOf(groupId)
      .submit<LeaveAnswer>((reply) => ({ kind: 'leave', request: leaving, reply }));
    if (apiVersion < BATCH_SINCE) return { errorCode: errorCode(response.members[0]?.error ?? response.error) };
    return {
      errorCode: errorCode(response.error),
      members: response.members.map(({ memberId, instanceId, error }) => ({
        memberId,
        groupInstanceId: instanceId,
        errorCode: errorCode(error),
      })),
    };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), members: [] }),
});

function membersOf(
  { memberId, members }: LeaveGroupRequest,
  apiVersion: number,
): readonly { readonly memberId: string; readonly instanceId: string | null }[] {
  if (apiVersion < BATCH_SINCE) return [{ memberId, instanceId: null }];
  return members.map((member) => ({ memberId: member.memberId, instanceId: member.groupInstanceId }));
}
