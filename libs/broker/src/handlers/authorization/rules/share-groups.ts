import { ZERO_UUID } from '@trunkline/kernel';
import {
  AlterShareGroupOffsets,
  DeleteShareGroupOffsets,
  DescribeShareGroupOffsets,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupDescribe,
  ShareGroupHeartbeat,
  errorCode,
} from '@trunkline/kafka-protocol';
import { type Access, DENIED } from '../../../authorization/access.js';
import { type Rule, handleAllowed, requires, rule, screen } from '../rule.js';
import { mayDescribeAll, requireMembership, requireSubscription, withGroupOperations } from './groups.js';

const TOPIC_ERROR = { errorCode: errorCode(DENIED.Topic.code), errorMessage: DENIED.Topic.detail };

/** The rules of the APIs that clients of share groups use. */
export const SHARE_GROUP_RULES: readonly Rule[] = [
  requires(ShareGroupHeartbeat, requireSubscription),
  // A session has partitions that its request does not name, so the handlers check Read on each one that they use.
  requires(ShareFetch, requireMembership),
  requires(ShareAcknowledge, requireMembership),

  rule(ShareGroupDescribe, async (request, call) => {
    const { access } = call;
    const response = await handleAllowed(request, call, 'groupIds', 'groups', (id) =>
      access.check('Describe', 'Group', id),
    );
    const groups = response.groups.map((group) => {
      const assignments = group.members.map(({ assignment }) => assignment);
      if (mayDescribeAll(assignments, access)) return withGroupOperations(group, access);
      return call.failed({ ...request, groupIds: [group.groupId] }, DENIED.Topic).groups[0]!;
    });
    return { ...response, groups };
  }),

  rule(DescribeShareGroupOffsets, async (request, call) => {
    const { access } = call;
    const screened = screen(request.groups, ({ groupId }) => access.check('Describe', 'Group', groupId));
    const queries = (screened?.allowed ?? request.groups).map(({ groupId, topics }) => ({
      groupId,
      topics: topics && splitTopics(topics, 'Describe', access),
    }));
    const response = await call.handle({
      ...request,
      groups: queries.map(({ groupId, topics }) => ({ groupId, topics: topics && topics.allowed })),
    });
    // The handler returns the groups in request order.
    const described = response.groups.map((group, at) => {
      if (group.errorCode !== 0) return group;
      const errors = (queries[at]!.topics?.denied ?? []).map(({ topicName, partitions }) => ({
        topicName,
        topicId: ZERO_UUID,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, ...NO_OFFSET, ...TOPIC_ERROR })),
      }));
      const visible = group.topics.filter(({ topicName }) => access.allows('Describe', 'Topic', topicName));
      return { ...group, topics: [...visible, ...errors] };
    });
    const denied = [...(screened?.denied ?? [])].flatMap(
      ([error, groups]) => call.failed({ ...request, groups }, error).groups,
    );
    return { ...response, groups: [...described, ...denied] };
  }),

  rule(AlterShareGroupOffsets, async (request, call) => {
    requireMembership(request, call.access);
    const { allowed, denied } = splitTopics(request.topics, 'Read', call.access);
    const response = await call.handle({ ...request, topics: allowed });
    const errors = denied.map(({ topicName, partitions }) => ({
      topicName,
      topicId: ZERO_UUID,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...TOPIC_ERROR })),
    }));
    return { ...response, responses: [...response.responses, ...errors] };
  }),

  rule(DeleteShareGroupOffsets, async (request, call) => {
    call.access.enforce('Delete', 'Group', request.groupId);
    const { allowed, denied } = splitTopics(request.topics, 'Read', call.access);
    const response = await call.handle({ ...request, topics: allowed });
    const errors = denied.map(({ topicName }) => ({ topicName, topicId: ZERO_UUID, ...TOPIC_ERROR }));
    return { ...response, responses: [...response.responses, ...errors] };
  }),
];

const NO_OFFSET = { startOffset: -1, leaderEpoch: 0, lag: -1 };

function splitTopics<Topic extends { readonly topicName: string }>(
  topics: readonly Topic[],
  operation: 'Describe' | 'Read',
  access: Access,
): { readonly allowed: readonly Topic[]; readonly denied: readonly Topic[] } {
  const screened = screen(topics, ({ topicName }) => access.check(operation, 'Topic', topicName));
  return { allowed: screened?.allowed ?? topics, denied: screened?.denied.get(DENIED.Topic) ?? [] };
}
