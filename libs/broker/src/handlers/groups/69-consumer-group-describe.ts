import { ApiError, printable } from '@trunkline/kernel';
import type { DescribedConsumer } from '@trunkline/broker-coordinator';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ConsumerGroupDescribe, type ConsumerGroupDescribeResponse, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import { ResponseBudget, totalBytes } from '../response-budget.js';
import { requireConsumerProtocol } from './consumer-protocol.js';
import { groupOperations, requireGroupId } from './group-request.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

const MEMBER_TYPES = { classic: 0, consumer: 1 } as const;

type Described = ConsumerGroupDescribeResponse['groups'][number];
type Member = Described['members'][number];

/**
 * ConsumerGroupDescribe (69), v0 and v1: returns the epochs, members and assignments of consumer groups, in request
 * order. An unknown group, or one of another type, gets GROUP_ID_NOT_FOUND; clients then try DescribeGroups.
 */
export const consumerGroupDescribe = handler<typeof ConsumerGroupDescribe, Dependencies>({
  api: ConsumerGroupDescribe,
  handle({ groupIds, includeAuthorizedOperations }, components) {
    requireConsumerProtocol(components);
    const budget = new ResponseBudget();
    const authorizedOperations = groupOperations(includeAuthorizedOperations);
    const groups = groupIds.map((groupId) => {
      try {
        return { ...budget.take(groupId, () => describe(groupId, components), describedBytes), authorizedOperations };
      } catch (reason) {
        return errorResult(groupId, partitionError(reason));
      }
    });
    return { throttleTimeMs: 0, groups };
  },
  failed: ({ groupIds }, error) => ({ throttleTimeMs: 0, groups: groupIds.map((id) => errorResult(id, error)) }),
});

function describe(groupId: string, { groups }: Dependencies): Described {
  requireGroupId(groupId);
  const { machine } = groups.shardOf(groupId);
  const group = machine.consumerGroups.describe(groupId);
  if (group === undefined) {
    const reason = machine.typeOf(groupId) === undefined ? 'not found' : 'is not a consumer group';
    throw new ApiError('GROUP_ID_NOT_FOUND', `Group ${printable(groupId)} ${reason}.`);
  }
  const { state, groupEpoch, assignmentEpoch, assignor, members } = group;
  const epochs = { groupEpoch, assignmentEpoch };
  return {
    errorCode: 0,
    groupId,
    groupState: state,
    ...epochs,
    assignorName: assignor,
    members: members.map(toMember),
  };
}

function toMember(member: DescribedConsumer): Member {
  const { memberId, instanceId, rackId, memberEpoch, clientId, clientHost } = member;
  return {
    memberId,
    instanceId,
    rackId,
    memberEpoch,
    clientId,
    clientHost,
    subscribedTopicNames: member.topicNames,
    subscribedTopicRegex: member.regex,
    assignment: { topicPartitions: member.assignment },
    targetAssignment: { topicPartitions: member.target },
    memberType: member.classic === null ? MEMBER_TYPES.consumer : MEMBER_TYPES.classic,
  };
}

function describedBytes({ members }: Described): number {
  return totalBytes(members, (member) => {
    const { memberId, instanceId, rackId, clientId, subscribedTopicRegex, subscribedTopicNames } = member;
    const texts = [memberId, instanceId, rackId, clientId, subscribedTopicRegex, ...subscribedTopicNames];
    const topics = [...member.assignment.topicPartitions, ...member.targetAssignment.topicPartitions];
    const topicBytes = totalBytes(
      topics,
      ({ topicName, partitions }) => 128 + topicName.length + 12 * partitions.length,
    );
    return 256 + totalBytes(texts, (text) => text?.length ?? 0) + topicBytes;
  });
}

function errorResult(groupId: string, { code, detail }: ApiError): Described {
  const errorMessage = code === 'GROUP_ID_NOT_FOUND' || code === 'UNSUPPORTED_VERSION' ? detail : null;
  const empty = { groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] };
  return { errorCode: errorCode(code), errorMessage, groupId, ...empty };
}
