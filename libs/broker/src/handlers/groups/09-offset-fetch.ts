import { ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { GroupShard, StoredOffset } from '@trunkline/broker-coordinator';
import type { MetadataImage } from '@trunkline/broker-metadata';
import { OffsetFetch, type OffsetFetchRequest, type OffsetFetchResponse, errorCode } from '@trunkline/kafka-protocol';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import { type OutdatedCommitDependencies, OutdatedCommits } from '../../groups/outdated-commits.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import { ResponseBudget, totalBytes } from '../response-budget.js';

interface Dependencies extends OutdatedCommitDependencies {
  readonly groups: GroupCoordinator;
}

/** From this version on, a group-level error has its own field. */
const GROUP_ERROR_SINCE = 2;
/** From this version on, a request may name several groups (KIP-709). */
const BATCH_SINCE = 8;
/** From this version on, topics are identified by id. */
const TOPIC_ID_SINCE = 10;

type GroupResponse = NonNullable<OffsetFetchResponse['groups']>[number];
type TopicResponse = GroupResponse['topics'][number];
type PartitionResponse = TopicResponse['partitions'][number];

interface TopicQuery {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitionIndexes: readonly number[];
}

/** Null `topics` requests all offsets of the group. */
interface GroupQuery {
  readonly groupId: string;
  readonly topics: readonly TopicQuery[] | null;
  readonly requireStable: boolean;
  readonly memberId?: string | null;
  readonly memberEpoch?: number;
}

/** What the groups of one request share. */
interface RequestScope {
  readonly image: MetadataImage;
  readonly apiVersion: number;
  readonly budget: ResponseBudget;
  readonly outdated: OutdatedCommits;
}

/**
 * OffsetFetch (9), v1 to v10: returns the committed offsets of groups.
 *
 * Without a commit, or for an unknown topic, partition or group, the result is offset -1, leader epoch -1, empty
 * metadata and no error. An unknown topic id (v10+) gets UNKNOWN_TOPIC_ID. Null topics (v2+) return every committed
 * offset. An offset of an earlier topic with the same name is ignored. With RequireStable (v7+), a partition for which
 * an open transaction has an offset gets UNSTABLE_OFFSET_COMMIT; otherwise it gets its last committed offset.
 * In a consumer group, a request that names a member (v9+) must have its current epoch.
 *
 * Unlike Kafka, it corrects {@link OutdatedCommits}.
 */
export const offsetFetch = handler<typeof OffsetFetch, Dependencies>({
  api: OffsetFetch,
  handle(request, components, { apiVersion }) {
    const outdated = new OutdatedCommits(components);
    const scope = { image: components.metadata.image, apiVersion, budget: new ResponseBudget(), outdated };
    const groups = queriesOf(request, apiVersion).map((params) => fetchGroup(params, components, scope));
    const response = apiVersion < BATCH_SINCE ? single(groups[0]!, apiVersion) : { groups };
    return outdated.complete()?.then(() => response) ?? response;
  },
  failed: (request, error, { apiVersion }) => {
    const groups = queriesOf(request, apiVersion).map((params) => errorResult(params, error, apiVersion));
    return apiVersion < BATCH_SINCE ? single(groups[0]!, apiVersion) : { groups };
  },
});

function queriesOf(
  { groupId, topics, groups, requireStable }: OffsetFetchRequest,
  apiVersion: number,
): readonly GroupQuery[] {
  if (apiVersion >= BATCH_SINCE) return groups.map((group) => ({ ...group, requireStable }));
  return [{ groupId, topics: topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null, requireStable }];
}

function fetchGroup(params: GroupQuery, components: Dependencies, scope: RequestScope): GroupResponse {
  const { apiVersion, budget } = scope;
  try {
    const { machine } = components.groups.shardOf(params.groupId);
    requireMember(machine, params);
    const topics =
      params.topics === null
        ? budget.take(params.groupId, () => allOffsets(machine, params, scope), topicsBytes)
        : params.topics.map((topic) => fetchTopic(machine, params, topic, scope));
    return { groupId: params.groupId, topics, errorCode: 0 };
  } catch (reason) {
    return errorResult(params, partitionError(reason), apiVersion);
  }
}

function requireMember(machine: GroupShard, { groupId, memberId, memberEpoch = -1 }: GroupQuery): void {
  const claim = { groupId, memberId: memberId ?? '', generation: memberEpoch, instanceId: null };
  const error = machine.validateOffsetAccess(claim, { kind: 'fetch', hasMemberEpoch: true, partitions: [] });
  if (error !== undefined && error !== 'NONE') throw new ApiError(error);
}

function fetchTopic(
  machine: GroupShard,
  { groupId, requireStable }: GroupQuery,
  { name, topicId, partitionIndexes }: TopicQuery,
  { image, apiVersion, budget, outdated }: RequestScope,
): TopicResponse {
  const byId = apiVersion >= TOPIC_ID_SINCE;
  const topic = byId ? image.topics.byId(topicId) : image.topics.byName(name);
  const isUnknownId = byId && topic === undefined;
  const partitions = partitionIndexes.map((index): PartitionResponse => {
    if (isUnknownId) return emptyResult(index, errorCode('UNKNOWN_TOPIC_ID'));
    if (requireStable && machine.pendingOffsets.has(groupId, topic?.name ?? name, index)) return unstableResult(index);
    const stored = machine.offset(groupId, topic?.name ?? name, index);
    if (stored === undefined || !belongsTo(stored, topic?.id)) return emptyResult(index);
    return budget.take(stored, () => committedResult(topic?.name ?? name, index, stored, outdated), partitionBytes);
  });
  return { name, topicId, partitions };
}

/** As in Kafka, it omits partitions that have only a pending offset, and with topic ids also deleted topics. */
function allOffsets(
  machine: GroupShard,
  { groupId, requireStable }: GroupQuery,
  { image, apiVersion, outdated }: RequestScope,
): TopicResponse[] {
  const topics: TopicResponse[] = [];
  for (const [name, offsets] of machine.offsets(groupId)) {
    const topicId = image.topics.byName(name)?.id;
    if (topicId === undefined && apiVersion >= TOPIC_ID_SINCE) continue;
    const partitions: PartitionResponse[] = [];
    for (const [index, stored] of offsets) {
      if (requireStable && machine.pendingOffsets.has(groupId, name, index)) partitions.push(unstableResult(index));
      else if (belongsTo(stored, topicId)) partitions.push(committedResult(name, index, stored, outdated));
    }
    if (partitions.length > 0) topics.push({ name, topicId: topicId ?? ZERO_UUID, partitions });
  }
  return topics;
}

function topicsBytes(topics: readonly TopicResponse[]): number {
  return totalBytes(topics, ({ name, partitions }) => (name?.length ?? 0) + totalBytes(partitions, partitionBytes));
}

function partitionBytes({ metadata }: PartitionResponse): number {
  return 64 + (metadata?.length ?? 0);
}

function belongsTo({ topicId }: StoredOffset, current: Uuid | undefined): boolean {
  return topicId === ZERO_UUID || current === undefined || topicId === current;
}

function committedResult(
  topic: string,
  partitionIndex: number,
  stored: StoredOffset,
  outdated: OutdatedCommits,
): PartitionResponse {
  const { offset: committedOffset, leaderEpoch: committedLeaderEpoch, metadata } = stored;
  return outdated.check(topic, stored, {
    partitionIndex,
    committedOffset,
    committedLeaderEpoch,
    metadata,
    errorCode: 0,
  });
}

function emptyResult(partitionIndex: number, code = 0): PartitionResponse {
  return { partitionIndex, committedOffset: -1n, committedLeaderEpoch: -1, metadata: '', errorCode: code };
}

function unstableResult(partitionIndex: number): PartitionResponse {
  return emptyResult(partitionIndex, errorCode('UNSTABLE_OFFSET_COMMIT'));
}

/** Up to v1, a group-level error is reported for each partition. */
function errorResult({ groupId, topics }: GroupQuery, { code }: ApiError, apiVersion: number): GroupResponse {
  const error = errorCode(code);
  if (apiVersion >= GROUP_ERROR_SINCE) return { groupId, topics: [], errorCode: error };
  const each = (topics ?? []).map(({ name, topicId, partitionIndexes }) => ({
    name,
    topicId,
    partitions: partitionIndexes.map((index) => emptyResult(index, error)),
  }));
  return { groupId, topics: each, errorCode: error };
}

function single({ topics, errorCode: code }: GroupResponse, _apiVersion: number): OffsetFetchResponse {
  return { topics: topics.map(({ name, partitions }) => ({ name: name ?? '', partitions })), errorCode: code ?? 0 };
}
