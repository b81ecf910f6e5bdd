import { type GroupError, type MemberLease, unionOfTopics } from '@trunkline/broker-coordinator';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { Heartbeat, type HeartbeatRequest, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { fenceQueueReader } from '../../groups/workers-group.js';
import { handler } from '../../server/handler.js';
import { requireGroupId } from './group-request.js';

export interface HeartbeatDependencies {
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

/**
 * Heartbeat (12), v0 to v4: keeps a member's session alive, and tells it whether to rejoin.
 *
 * While the coordinator is loading, the member can do nothing useful about it, so the result is NONE, as in Kafka.
 */
export const heartbeat = handler<typeof Heartbeat, HeartbeatDependencies>({
  api: Heartbeat,
  handle: async (request, components) => ({ errorCode: errorCode(await submitHeartbeat(request, components)) }),
  failed: (_request, error) => ({
    errorCode: error.code === 'COORDINATOR_LOAD_IN_PROGRESS' ? 0 : errorCode(error.code),
  }),
});

export async function submitHeartbeat(
  { groupId, generationId, memberId, groupInstanceId }: HeartbeatRequest,
  components: HeartbeatDependencies,
  lease?: MemberLease,
): Promise<GroupError> {
  requireGroupId(groupId);
  fenceQueueReader(groupId, components.metadata.image, () => {
    const { machine, now } = components.groups.shardOf(groupId);
    const own = machine.describe(groupId, now)?.members.filter((member) => member.memberId === memberId) ?? [];
    return [...(unionOfTopics(own.map(({ metadata }) => metadata)) ?? [])];
  });
  const request = { groupId, generation: generationId, memberId, instanceId: groupInstanceId, lease };
  return await components.groups
    .shardOf(groupId)
    .submit<GroupError>((reply) => ({ kind: 'heartbeat', request, reply }));
}
