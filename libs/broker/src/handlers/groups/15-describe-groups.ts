import { ApiError } from '@trunkline/kernel';
import type { DescribedGroup } from '@trunkline/broker-coordinator';
import { DescribeGroups, type DescribeGroupsResponse, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import { ResponseBudget, totalBytes } from '../response-budget.js';
import { groupOperations } from './group-request.js';

interface Dependencies {
  readonly groups: GroupCoordinator;
}

/** From this version on, an unknown group is an error (KIP-1043). Before, it is reported as Dead. */
const NOT_FOUND_SINCE = 6;

type Described = DescribeGroupsResponse['groups'][number];

/**
 * DescribeGroups (15), v0 to v6: returns the state, protocol and members of groups, in request order.
 *
 * An unknown group, or one that is not classic, is Dead: without an error up to v5, and with GROUP_ID_NOT_FOUND from v6.
 * Member metadata and assignments are returned only for a stable group.
 */
export const describeGroups = handler<typeof DescribeGroups, Dependencies>({
  api: DescribeGroups,
  handle(request, components, { apiVersion }) {
    const budget = new ResponseBudget();
    const groups = request.groups.map((groupId) => {
      try {
        const build = (): Described => describe(groupId, request.includeAuthorizedOperations, components, apiVersion);
        return budget.take(groupId, build, describedBytes);
      } catch (reason) {
        return errorResult(groupId, partitionError(reason));
      }
    });
    return { groups };
  },
  failed: (request, error) => ({ groups: request.groups.map((groupId) => errorResult(groupId, error)) }),
});

function describe(groupId: string, withOperations: boolean, { groups }: Dependencies, apiVersion: number): Described {
  try {
    const { machine, now } = groups.shardOf(groupId);
    const group = machine.describe(groupId, now);
    const authorizedOperations = groupOperations(withOperations);
    if (group !== undefined) return { ...toDescribed(group), authorizedOperations };
    if (apiVersion < NOT_FOUND_SINCE) return { ...empty(groupId), groupState: 'Dead', authorizedOperations };
    const reason = machine.typeOf(groupId) === undefined ? 'not found' : 'is not a classic group';
    const error = new ApiError('GROUP_ID_NOT_FOUND', `Group ${groupId} ${reason}.`);
    return { ...errorResult(groupId, error), groupState: 'Dead' };
  } catch (reason) {
    return errorResult(groupId, partitionError(reason));
  }
}

function describedBytes({ protocolType, protocolData, members }: Described): number {
  const memberBytes = totalBytes(members, (member) => {
    const textLength = member.memberId.length + member.clientId.length + (member.groupInstanceId?.length ?? 0);
    return 256 + textLength + member.memberMetadata.byteLength + member.memberAssignment.byteLength;
  });
  return protocolType.length + protocolData.length + memberBytes;
}

function empty(groupId: string): Described {
  return { errorCode: 0, groupId, groupState: '', protocolType: '', protocolData: '', members: [] };
}

function errorResult(groupId: string, { code, detail }: ApiError): Described {
  const errorMessage = code === 'GROUP_ID_NOT_FOUND' ? detail : null;
  return { ...empty(groupId), errorCode: errorCode(code), errorMessage };
}

function toDescribed({ groupId, phase, protocolType, protocol, members }: DescribedGroup): Described {
  return {
    errorCode: 0,
    groupId,
    groupState: phase,
    protocolType,
    protocolData: protocol,
    members: members.map(({ memberId, instanceId, clientId, clientHost, metadata, assignment }) => ({
      memberId,
      groupInstanceId: instanceId,
      clientId,
      clientHost,
      memberMetadata: metadata,
      memberAssignment: assignment,
    })),
  };
}
