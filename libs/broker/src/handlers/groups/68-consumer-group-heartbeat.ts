import type { ConsumerHeartbeatRequest, ConsumerHeartbeatResponse, RegexMatches } from '@trunkline/broker-coordinator';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ConsumerGroupHeartbeat, type ConsumerGroupHeartbeatResponse, errorCode } from '@trunkline/kafka-protocol';
import { ApiError, type Random } from '@trunkline/kernel';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { requireOrdinaryMember } from '../../groups/workers-group.js';
import type { Access } from '../../authorization/access.js';
import { handler } from '../../server/handler.js';
import { requireConsumerProtocol } from './consumer-protocol.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly random: Random;
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

/** From this version on, the client generates its member id (KIP-1082). */
const CLIENT_MEMBER_ID_SINCE = 1;

/**
 * ConsumerGroupHeartbeat (68), v0 and v1: joins, stays in or leaves a consumer group, and exchanges the member's
 * assignment (KIP-848).
 *
 * The member's regular expression (v1) is evaluated first, so the response already reflects the topics that it matches.
 * The coordinator implements all other rules.
 */
export const consumerGroupHeartbeat = handler<typeof ConsumerGroupHeartbeat, Dependencies>({
  api: ConsumerGroupHeartbeat,
  async handle(request, components, { apiVersion, clientId, clientHost, access }) {
    requireConsumerProtocol(components);
    const { groups, random } = components;
    const { groupId, memberEpoch, subscribedTopicRegex } = request;
    if (groupId === '') throw new ApiError('INVALID_REQUEST', 'The group id must not be empty');
    if (memberEpoch >= 0) requireOrdinaryMember(groupId, components.metadata.image, () => undefined);
    const needsId = apiVersion < CLIENT_MEMBER_ID_SINCE && memberEpoch === 0 && request.memberId === '';
    const memberId = needsId ? random.uuid() : request.memberId;
    const { consumerGroups } = groups.shardOf(groupId).machine;
    const regex = subscribedTopicRegex ?? (memberEpoch > 0 ? consumerGroups.regexOf(groupId, memberId) : '');
    const heartbeat: ConsumerHeartbeatRequest = {
      groupId,
      memberId,
      memberEpoch,
      instanceId: request.instanceId,
      rackId: request.rackId,
      clientId: clientId ?? '',
      clientHost,
      rebalanceTimeoutMs: request.rebalanceTimeoutMs,
      topicNames: request.subscribedTopicNames,
      regex: subscribedTopicRegex,
      assignor: request.serverAssignor,
      owned: request.topicPartitions,
      resolved:
        regex === '' || memberEpoch < 0 ? undefined : resolved(regex, await groups.patterns.resolve(regex), access),
    };
    if (memberEpoch === 0) groups.inProcessMembers.joined(clientHost, memberId);
    const response = await groups
      .shardOf(groupId)
      .submit<ConsumerHeartbeatResponse>((reply) => ({ kind: 'consumer-heartbeat', request: heartbeat, reply }));
    if (response.error !== 'NONE') return failure(response.error, response.message);
    if (memberEpoch === -1) groups.inProcessMembers.left(memberId);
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
  failed: (_request, { code, detail }) => failure(code, detail),
});

/** With an authorizer, a regular expression matches only the topics that the member may describe. */
function resolved(
  regex: string,
  matches: RegexMatches,
  access: Access | undefined,
): ConsumerHeartbeatRequest['resolved'] {
  if (access === undefined) return { regex, matches };
  const topicNames = matches.topicNames.filter((name) => access.allows('Describe', 'Topic', name));
  const version = Math.max(matches.version, access.authorizer.aclsOffset);
  return { regex, matches: { ...matches, topicNames, version }, isPerMember: true };
}

function failure(code: string, message: string): ConsumerGroupHeartbeatResponse {
  const errorMessage = message === '' ? null : message;
  return { throttleTimeMs: 0, errorCode: errorCode(code), errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 };
}
