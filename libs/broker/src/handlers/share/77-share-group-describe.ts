import type { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { ShareGroupDescribe, type ShareGroupDescribeResponse } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { requireShareGroups } from '../../share/share-group-settings.js';
import { groupOperations, requireGroupId } from '../groups/group-request.js';
import { partitionError } from '../../core/partition-error.js';
import { ResponseBudget, totalBytes } from '../response-budget.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly groups: GroupCoordinator;
}

type Described = ShareGroupDescribeResponse['groups'][number];

/**
 * ShareGroupDescribe (77), v1: returns the epochs, members and assignments of share groups, in request order. An
 * unknown group, or one of another type, gets GROUP_ID_NOT_FOUND.
 */
export const shareGroupDescribe = handler<typeof ShareGroupDescribe, Dependencies>({
  api: ShareGroupDescribe,
  handle({ groupIds, includeAuthorizedOperations }, components) {
    requireShareGroups(components.metadata.image);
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
  const { state, groupEpoch, assignmentEpoch, members } = groups.shardOf(groupId).machine.shareGroups.describe(groupId);
  return {
    errorCode: 0,
    groupId,
    groupState: state,
    groupEpoch,
    assignmentEpoch,
    assignorName: 'simple',
    members: members.map((member) => ({ ...member, assignment: { topicPartitions: member.assignment } })),
  };
}

function describedBytes({ members }: Described): number {
  return totalBytes(members, ({ rackId, clientId, subscribedTopicNames, assignment }) => {
    const textBytes = totalBytes([rackId ?? '', clientId, ...subscribedTopicNames], (text) => 16 + text.length);
    return 256 + textBytes + totalBytes(assignment.topicPartitions, ({ partitions }) => 384 + 12 * partitions.length);
  });
}

function errorResult(groupId: string, error: ApiError): Described {
  return {
    ...errorFields(error),
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  };
}
