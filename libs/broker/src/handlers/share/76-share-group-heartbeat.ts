import type { ShareHeartbeatRequest, ShareHeartbeatResponse } from '@trunkline/broker-coordinator';
import { ApiError, sleep, type Clock } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ShareGroupHeartbeat } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { requireOrdinaryMember } from '../../groups/workers-group.js';
import { handler } from '../../server/handler.js';
import { requireShareGroups } from '../../share/share-group-settings.js';
import { errorFields } from '../../core/error-fields.js';
import type { Shares } from '../../share/shares.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
  readonly shares: Shares;
}

/** How long a heartbeat waits for the state of new partitions. After that, a later heartbeat assigns them. */
const STATE_WAIT_MS = 2_000;

/**
 * ShareGroupHeartbeat (76), v1: joins, stays in or leaves a share group, and returns the member's assignment.
 *
 * A partition is assigned once the share coordinator has state for it. The heartbeat that finds such a partition waits
 * for that, so a new group starts without the delay of a heartbeat interval.
 */
export const shareGroupHeartbeat = handler<typeof ShareGroupHeartbeat, Dependencies>({
  api: ShareGroupHeartbeat,
  async handle(request, components, context) {
    const { groupId, memberId, memberEpoch, rackId, subscribedTopicNames } = request;
    const { metadata, groups } = components;
    requireShareGroups(metadata.image);
    if (groupId === '') throw new ApiError('INVALID_REQUEST', 'The group id must not be empty');
    if (memberEpoch >= 0) {
      requireOrdinaryMember(
        groupId,
        metadata.image,
        () => subscribedTopicNames ?? topicsOf(groupId, memberId, components),
      );
    }
    const { clientHost } = context;
    const member = { groupId, memberId, rackId, clientId: context.clientId ?? '', clientHost };
    if (memberEpoch === 0) groups.inProcessMembers.joined(clientHost, memberId);
    let response = await submit({ ...member, memberEpoch, topicNames: subscribedTopicNames }, components);
    if (memberEpoch === -1) groups.inProcessMembers.left(memberId);
    if (response.needsState && (await initializedInTime(groupId, components))) {
      const second = await submit({ ...member, memberEpoch: response.memberEpoch, topicNames: null }, components);
      response = { ...second, assignment: second.assignment ?? response.assignment };
    }
    const { assignment, heartbeatIntervalMs } = response;
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      memberId,
      memberEpoch: response.memberEpoch,
      heartbeatIntervalMs,
      assignment: assignment && { topicPartitions: assignment },
    };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...errorFields(error), memberEpoch: 0, heartbeatIntervalMs: 0 }),
});

function topicsOf(groupId: string, memberId: string, { groups }: Dependencies): readonly string[] {
  const { machine } = groups.shardOf(groupId);
  const members = machine.typeOf(groupId) === 'share' ? machine.shareGroups.describe(groupId).members : [];
  return members.find((member) => member.memberId === memberId)?.subscribedTopicNames ?? [];
}

async function submit(request: ShareHeartbeatRequest, { groups }: Dependencies): Promise<ShareHeartbeatResponse> {
  const result = await groups
    .shardOf(request.groupId)
    .submit<ShareHeartbeatResponse | ApiError>((reply) => ({ kind: 'share-heartbeat', request, reply }));
  if (result instanceof ApiError) throw result;
  return result;
}

async function initializedInTime(groupId: string, { shares, clock }: Dependencies): Promise<boolean> {
  const done = new AbortController();
  const initializing = shares.groupState.initialize(groupId).finally(() => done.abort());
  await Promise.race([initializing, sleep(clock, STATE_WAIT_MS, done.signal)]);
  return done.signal.aborted;
}
