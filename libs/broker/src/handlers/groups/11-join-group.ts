import type { JoinAnswer, JoinRequest } from '@trunkline/broker-coordinator';
import { unionOfTopics } from '@trunkline/broker-coordinator';
import type { Random } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { JoinGroup, type JoinGroupRequest, type JoinGroupResponse, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { requireOrdinaryMember } from '../../groups/workers-group.js';
import { handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { requireGroupId } from './group-request.js';

interface Dependencies {
  readonly random: Random;
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

/** Earlier versions have one timeout for both sessions and rebalances. */
const REBALANCE_TIMEOUT_SINCE = 1;
/** From this version on, a dynamic member first gets an id and then joins with it (KIP-394). */
const ID_REQUIRED_SINCE = 4;
/** From this version on, the protocol name may be null. */
const NULL_PROTOCOL_SINCE = 7;
/** From this version on, a returning static leader may be told to skip the assignment (KIP-814). */
const SKIP_ASSIGNMENT_SINCE = 9;

/**
 * JoinGroup (11), v0 to v9: joins or rejoins a group, and waits for its next generation.
 *
 * The response is sent when the rebalance ends, and the connection's later requests wait for it. The coordinator
 * implements all rules.
 */
export const joinGroup = handler<typeof JoinGroup, Dependencies>({
  api: JoinGroup,
  async handle(request, components, context) {
    requireGroupId(request.groupId);
    requireOrdinaryMember(request.groupId, components.metadata.image, () => {
      const topics = unionOfTopics(request.protocols.map(({ metadata }) => metadata));
      return topics === undefined || topics.size === 0 ? undefined : [...topics];
    });
    const joining = toJoin(request, components, context);
    const response = await components.groups
      .shardOf(request.groupId)
      .submit<JoinAnswer>((reply) => ({ kind: 'join', request: joining, reply }));
    return toResponse(response, context.apiVersion);
  },
  failed: (request, error, { apiVersion }) => ({
    errorCode: errorCode(error.code),
    generationId: -1,
    protocolType: null,
    protocolName: noProtocol(apiVersion),
    leader: '',
    memberId: request.memberId,
    members: [],
  }),
});

function toJoin(
  request: JoinGroupRequest,
  { groups, random }: Dependencies,
  { apiVersion, clientId, clientHost }: RequestContext,
): JoinRequest {
  const { groupId, memberId, groupInstanceId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType, protocols } = request;
  return {
    groupId,
    memberId,
    instanceId: groupInstanceId,
    clientId: clientId ?? '',
    clientHost,
    sessionTimeoutMs,
    rebalanceTimeoutMs: apiVersion < REBALANCE_TIMEOUT_SINCE ? sessionTimeoutMs : rebalanceTimeoutMs,
    protocolType,
    // Copied, because the member keeps them and a view would retain the connection's receive buffer.
    protocols: protocols.map(({ name, metadata }) => ({ name, metadata: new Uint8Array(metadata) })),
    idRequired: apiVersion >= ID_REQUIRED_SINCE,
    mayBeToldToSkip: apiVersion >= SKIP_ASSIGNMENT_SINCE,
    freshId: groups.inProcessMembers.idFor(clientHost, random.uuid()),
  };
}

function toResponse(response: JoinAnswer, apiVersion: number): JoinGroupResponse {
  return {
    errorCode: errorCode(response.error),
    generationId: response.generation,
    protocolType: response.protocolType,
    protocolName: response.protocol ?? noProtocol(apiVersion),
    leader: response.leader,
    skipAssignment: response.skipAssignment,
    memberId: response.memberId,
    members: response.members.map(({ memberId, instanceId, metadata }) => ({
      memberId,
      groupInstanceId: instanceId,
      metadata,
    })),
  };
}

function noProtocol(apiVersion: number): string | null {
  return apiVersion >= NULL_PROTOCOL_SINCE ? null : '';
}
