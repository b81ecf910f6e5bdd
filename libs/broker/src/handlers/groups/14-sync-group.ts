import { ApiError, EMPTY_BYTES } from '@trunkline/kernel';
import type { SyncAnswer, SyncRequest } from '@trunkline/broker-coordinator';
import { SyncGroup, type SyncGroupRequest, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { requireGroupId } from './group-request.js';

interface Dependencies {
  readonly groups: GroupCoordinator;
}

/** From this version on, the protocol type and name are required and checked (KIP-559). */
const PROTOCOL_SINCE = 5;

/**
 * SyncGroup (14), v0 to v5: returns a member's assignment. The group leader supplies the assignments of all members.
 *
 * All members get their response once the generation is in the log. From v5, a missing protocol type or name gets
 * INCONSISTENT_GROUP_PROTOCOL.
 */
export const syncGroup = handler<typeof SyncGroup, Dependencies>({
  api: SyncGroup,
  async handle(request, components, { apiVersion }) {
    const { groupId, protocolType, protocolName } = request;
    if (apiVersion >= PROTOCOL_SINCE && (protocolType === null || protocolName === null)) {
      throw new ApiError('INCONSISTENT_GROUP_PROTOCOL', 'protocol type and name are required');
    }
    requireGroupId(groupId);
    const syncing = toSync(request);
    const response = await components.groups
      .shardOf(groupId)
      .submit<SyncAnswer>((reply) => ({ kind: 'sync', request: syncing, reply }));
    return {
      errorCode: errorCode(response.error),
      protocolType: response.protocolType,
      protocolName: response.protocol,
      assignment: response.assignment,
    };
  },
  failed: (_request, error) => ({
    errorCode: errorCode(error.code),
    protocolType: null,
    protocolName: null,
    assignment: EMPTY_BYTES,
  }),
});

function toSync(request: SyncGroupRequest): SyncRequest {
  const { groupId, generationId, memberId, groupInstanceId, protocolType, protocolName, assignments } = request;
  return {
    groupId,
    generation: generationId,
    memberId,
    instanceId: groupInstanceId,
    protocolType,
    protocol: protocolName,
    // Copied, because they are kept until the next generation and a view would retain the receive buffer.
    assignments: assignments.map((each) => ({ memberId: each.memberId, assignment: new Uint8Array(each.assignment) })),
  };
}
