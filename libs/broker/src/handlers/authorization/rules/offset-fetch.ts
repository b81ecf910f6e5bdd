import { type ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { OffsetFetch, type OffsetFetchRequest, type OffsetFetchResponse, errorCode } from '@trunkline/kafka-protocol';
import type { Access } from '../../../authorization/access.js';
import { type GuardedCall, type Rule, rule, screen } from '../rule.js';

/** From this version on, a request names several groups. */
const BATCH_SINCE = 8;

type GroupResponse = NonNullable<OffsetFetchResponse['groups']>[number];

interface TopicQuery {
  readonly name: string;
  readonly topicId?: Uuid;
  readonly partitionIndexes: readonly number[];
}

interface TopicResult {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: GroupResponse['topics'][number]['partitions'];
}

/** Describe on the group and on each topic. A request for all offsets omits the topics without it. */
export const OFFSET_FETCH_RULE: Rule = rule(OffsetFetch, async (request, call) => {
  if (call.apiVersion >= BATCH_SINCE) return fetchGroups(request, call);
  const { access } = call;
  access.enforce('Describe', 'Group', request.groupId);
  const { allowed, errors } = screenTopics(request.topics, access);
  const response = await call.handle({ ...request, topics: allowed });
  if (response.errorCode !== 0 && (response.topics ?? []).length === 0) return response;
  return { ...response, topics: [...visible(response.topics ?? [], allowed, access), ...errors] };
});

async function fetchGroups(
  request: OffsetFetchRequest,
  call: GuardedCall<typeof OffsetFetch>,
): Promise<OffsetFetchResponse> {
  const { access } = call;
  const screened = screen(request.groups, ({ groupId }) => access.check('Describe', 'Group', groupId));
  const queries = (screened?.allowed ?? request.groups).map((group) => ({
    group,
    ...screenTopics(group.topics, access),
  }));
  const response = await call.handle({
    ...request,
    groups: queries.map(({ group, allowed }) => ({ ...group, topics: allowed })),
  });
  // The handler returns the groups in request order.
  const fetched = (response.groups ?? []).map((group, at) => {
    const { allowed, errors } = queries[at]!;
    return group.errorCode === 0 ? { ...group, topics: [...visible(group.topics, allowed, access), ...errors] } : group;
  });
  const denied = [...(screened?.denied ?? [])].flatMap(
    ([error, groups]) => call.failed({ ...request, groups }, error).groups ?? [],
  );
  return { ...response, groups: [...fetched, ...denied] };
}

function screenTopics<Query extends TopicQuery>(
  topics: readonly Query[] | null,
  access: Access,
): { readonly allowed: readonly Query[] | null; readonly errors: readonly TopicResult[] } {
  const screened = screen(topics ?? [], ({ name, topicId = ZERO_UUID }) =>
    topicId === ZERO_UUID ? access.check('Describe', 'Topic', name) : access.checkTopicId('Describe', topicId),
  );
  if (screened === undefined) return { allowed: topics, errors: [] };
  const errors = [...screened.denied].flatMap(([error, denied]) => denied.map((topic) => errorResult(topic, error)));
  return { allowed: screened.allowed, errors };
}

function visible<Topic extends { readonly name?: string | undefined }>(
  topics: readonly Topic[],
  named: readonly TopicQuery[] | null,
  access: Access,
): readonly Topic[] {
  return named === null ? topics.filter(({ name = '' }) => access.allows('Describe', 'Topic', name)) : topics;
}

function errorResult({ name, topicId = ZERO_UUID, partitionIndexes }: TopicQuery, { code }: ApiError): TopicResult {
  const nothing = { committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode: errorCode(code) };
  return { name, topicId, partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...nothing })) };
}
