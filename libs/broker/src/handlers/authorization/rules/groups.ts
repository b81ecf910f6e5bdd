import { ZERO_UUID } from '@trunkline/kernel';
import {
  ConsumerGroupDescribe,
  ConsumerGroupHeartbeat,
  DeleteGroups,
  DescribeGroups,
  FindCoordinator,
  GroupHeartbeat,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  ListGroups,
  OffsetCommit,
  OffsetDelete,
  SyncGroup,
  errorCode,
} from '@trunkline/kafka-protocol';
import { type Access, DENIED } from '../../../authorization/access.js';
import { type Rule, handleAllowed, mapResponse, requires, rule, screen } from '../rule.js';

const KEY_TYPES = { group: 0, transaction: 1 } as const;
/** From this version on, FindCoordinator names several keys. */
const COORDINATOR_BATCH_SINCE = 4;

/** The rules of the APIs of classic and consumer groups, except OffsetFetch. */
export const GROUP_RULES: readonly Rule[] = [
  requires(JoinGroup, requireMembership),
  requires(SyncGroup, requireMembership),
  requires(Heartbeat, requireMembership),
  rule(GroupHeartbeat, (request, call) =>
    handleAllowed(request, call, 'members', 'results', ({ groupId }) => call.access.check('Read', 'Group', groupId)),
  ),
  requires(LeaveGroup, requireMembership),
  // The handler filters the topics that a regular expression matches.
  requires(ConsumerGroupHeartbeat, requireSubscription),

  rule(FindCoordinator, (request, call) => {
    const { access } = call;
    const check = (key: string): ReturnType<Access['check']> => {
      if (request.keyType === KEY_TYPES.group) return access.check('Describe', 'Group', key);
      if (request.keyType === KEY_TYPES.transaction) return access.check('Describe', 'TransactionalId', key);
      return access.check('ClusterAction', 'Cluster');
    };
    if (call.apiVersion >= COORDINATOR_BATCH_SINCE) {
      return handleAllowed(request, call, 'coordinatorKeys', 'coordinators', check);
    }
    const error = check(request.key);
    return error === undefined ? call.handle(request) : call.failed(request, error);
  }),

  rule(OffsetCommit, (request, call) => {
    const { access } = call;
    access.enforce('Read', 'Group', request.groupId);
    return handleAllowed(request, call, 'topics', 'topics', ({ name, topicId }) =>
      topicId === ZERO_UUID ? access.check('Read', 'Topic', name) : access.checkTopicId('Read', topicId),
    );
  }),

  rule(OffsetDelete, async (request, call) => {
    call.access.enforce('Delete', 'Group', request.groupId);
    const screened = screen(request.topics, ({ name }) => call.access.check('Read', 'Topic', name));
    const response = await call.handle({ ...request, topics: screened?.allowed ?? request.topics });
    if (screened === undefined || response.errorCode !== 0) return response;
    const denied = [...screened.denied.values()].flat().map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode(DENIED.Topic.code) })),
    }));
    return { ...response, topics: [...response.topics, ...denied] };
  }),

  rule(DeleteGroups, (request, call) =>
    handleAllowed(request, call, 'groupsNames', 'results', (id) => call.access.check('Delete', 'Group', id)),
  ),

  rule(ListGroups, (request, call) => {
    const { access } = call;
    if (access.allows('Describe', 'Cluster')) return call.handle(request);
    return mapResponse(call.handle(request), (response) => ({
      ...response,
      groups: response.groups.filter(({ groupId }) => access.allows('Describe', 'Group', groupId)),
    }));
  }),

  rule(DescribeGroups, async (request, call) => {
    const { access } = call;
    const response = await handleAllowed(request, call, 'groups', 'groups', (id) =>
      access.check('Describe', 'Group', id),
    );
    return { ...response, groups: response.groups.map((group) => withGroupOperations(group, access)) };
  }),

  rule(ConsumerGroupDescribe, async (request, call) => {
    const { access } = call;
    const response = await handleAllowed(request, call, 'groupIds', 'groups', (id) =>
      access.check('Describe', 'Group', id),
    );
    const groups = response.groups.map((group) => {
      const assignments = group.members.flatMap(({ assignment, targetAssignment }) => [assignment, targetAssignment]);
      if (mayDescribeAll(assignments, access)) return withGroupOperations(group, access);
      return call.failed({ ...request, groupIds: [group.groupId] }, DENIED.Topic).groups[0]!;
    });
    return { ...response, groups };
  }),
];

export function requireMembership({ groupId }: { readonly groupId: string | null }, access: Access): void {
  access.enforce('Read', 'Group', groupId ?? '');
}

export function requireSubscription(
  request: { readonly groupId: string; readonly subscribedTopicNames: readonly string[] | null },
  access: Access,
): void {
  requireMembership(request, access);
  for (const name of request.subscribedTopicNames ?? []) access.enforce('Describe', 'Topic', name);
}

/** A group's description names the topics of its members, so it needs Describe on all of them. */
export function mayDescribeAll(
  assignments: readonly { readonly topicPartitions: readonly { readonly topicName: string }[] }[],
  access: Access,
): boolean {
  return assignments.every(({ topicPartitions }) =>
    topicPartitions.every(({ topicName }) => access.check('Describe', 'Topic', topicName) === undefined),
  );
}

/** Reduces the operations that a handler reports for a group. The field is negative if it was not requested. */
export function withGroupOperations<
  Group extends { readonly groupId: string; readonly authorizedOperations?: number | undefined },
>(group: Group, access: Access): Group {
  const { groupId, authorizedOperations = -1 } = group;
  if (authorizedOperations < 0) return group;
  return { ...group, authorizedOperations: access.reported(authorizedOperations, 'Group', groupId) };
}
