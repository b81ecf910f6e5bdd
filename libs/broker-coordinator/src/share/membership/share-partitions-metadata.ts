import { ApiError, type Uuid } from '@trunkline/kernel';
import type { TopicCatalog } from '../../group/group-environment.js';
import type { ShareGroup } from './share-group.js';
import type {
  NamedSharedTopic,
  ShareGroupRecord,
  ShareMemberMetadata,
  SharePartitionsMetadata,
  SharedTopic,
} from './share-group-records.js';
import type { ShareStatePlan, ShareStateStep } from './share-requests.js';

/** The records of a decision, and its response. */
export interface ShareDecision<Response> {
  readonly records: readonly ShareGroupRecord[];
  readonly response: Response;
}

/** Decides one step of creating, resetting or deleting share state. Throws ApiError NON_EMPTY_GROUP. */
export function decideStateStep(
  group: ShareGroup,
  step: ShareStateStep,
  catalog: TopicCatalog,
): ShareDecision<ShareStatePlan> {
  if (step.kind === 'begin-reset' || step.kind === 'begin-delete') requireEmpty(group);
  const before = withoutDeletedTopics(group.partitions, catalog);
  const { after, topics } = applyStep(before, step, group, catalog);
  // State that is created or reset gets an epoch that no earlier state of the group had.
  const needsEpoch =
    step.kind === 'begin-reset' ||
    (step.kind === 'begin-initialize' && subtract(topics, before.initializingTopics).length > 0);
  const stateEpoch = group.epoch + (needsEpoch ? 1 : 0);
  const ids = { groupId: group.groupId, memberId: '' };
  const records: ShareGroupRecord[] = needsEpoch ? [{ kind: 'share-epoch', ...ids, value: stateEpoch }] : [];
  if (JSON.stringify(after) !== JSON.stringify(group.partitions)) {
    records.push({ kind: 'share-partitions', ...ids, value: after });
  }
  return { records, response: { stateEpoch, topics } };
}

/** Throws ApiError NON_EMPTY_GROUP if the group has members. */
export function requireEmpty(group: ShareGroup): void {
  if (group.size > 0) throw new ApiError('NON_EMPTY_GROUP', 'The share group has members; stop its consumers first');
}

function applyStep(
  before: SharePartitionsMetadata,
  step: ShareStateStep,
  group: ShareGroup,
  catalog: TopicCatalog,
): { readonly after: SharePartitionsMetadata; readonly topics: ShareStatePlan['topics'] } {
  const { initializingTopics: initializing, initializedTopics: initialized, deletingTopics: deleting } = before;
  switch (step.kind) {
    case 'begin-initialize':
    case 'begin-reset': {
      const topics = step.kind === 'begin-reset' ? step.topics : missingState(group.members(), before, catalog);
      const consumed = idsOf(initialized);
      const after = {
        initializingTopics: union(initializing, subtract(topics, initialized)),
        initializedTopics: initialized,
        deletingTopics: omit(deleting, idsOf(topics)),
      };
      return { after, topics: topics.map((topic) => ({ ...topic, isGrown: consumed.has(topic.topicId) })) };
    }
    case 'end-initialize': {
      const initializingTopics = subtract(initializing, step.topics);
      const initializedTopics = union(initialized, subtract(initializing, initializingTopics));
      return { after: { initializingTopics, initializedTopics, deletingTopics: deleting }, topics: [] };
    }
    case 'begin-delete': {
      const known = [...initializing, ...initialized, ...deleting];
      const wanted = step.topicIds === undefined ? idsOf(known) : new Set(step.topicIds);
      const topics = [...idsOf(known)].filter((id) => wanted.has(id)).map((id) => allPartitions(catalog.byId(id)!));
      const after = {
        initializingTopics: omit(initializing, wanted),
        initializedTopics: omit(initialized, wanted),
        deletingTopics: [
          ...omit(deleting, wanted),
          ...topics.map(({ topicId, topicName }) => ({ topicId, topicName })),
        ],
      };
      return { after, topics };
    }
    case 'end-delete':
      return { after: { ...before, deletingTopics: omit(deleting, new Set(step.topicIds)) }, topics: [] };
  }
}

/** The subscribed partitions that are not initialized. */
export function missingState(
  members: ReadonlyMap<string, ShareMemberMetadata>,
  { initializedTopics }: SharePartitionsMetadata,
  catalog: TopicCatalog,
): readonly NamedSharedTopic[] {
  const names = new Set([...members.values()].flatMap(({ subscribedTopicNames }) => subscribedTopicNames));
  const topics = [...names].map((name) => catalog.byName(name)).filter((topic) => topic !== undefined);
  return subtract(topics.map(allPartitions), initializedTopics);
}

/** Returns the same object if no topic was deleted. The share coordinator removes the state of deleted topics itself. */
export function withoutDeletedTopics(before: SharePartitionsMetadata, catalog: TopicCatalog): SharePartitionsMetadata {
  const { initializingTopics, initializedTopics, deletingTopics } = before;
  const all = [...initializingTopics, ...initializedTopics, ...deletingTopics];
  const deleted = idsOf(all.filter(({ topicId }) => catalog.byId(topicId) === undefined));
  if (deleted.size === 0) return before;
  return {
    initializingTopics: omit(initializingTopics, deleted),
    initializedTopics: omit(initializedTopics, deleted),
    deletingTopics: omit(deletingTopics, deleted),
  };
}

function allPartitions({ id, name, partitions }: NonNullable<ReturnType<TopicCatalog['byId']>>): NamedSharedTopic {
  return { topicId: id, topicName: name, partitions: Array.from({ length: partitions.length }, (_, at) => at) };
}

function idsOf(topics: readonly { readonly topicId: Uuid }[]): Set<Uuid> {
  return new Set(topics.map(({ topicId }) => topicId));
}

function omit<Topic extends { readonly topicId: Uuid }>(topics: readonly Topic[], ids: ReadonlySet<Uuid>): Topic[] {
  return topics.filter(({ topicId }) => !ids.has(topicId));
}

function subtract<Topic extends SharedTopic>(topics: readonly Topic[], removed: readonly SharedTopic[]): Topic[] {
  const byId = new Map(removed.map(({ topicId, partitions }) => [topicId, new Set(partitions)]));
  return topics
    .map((topic) => ({ ...topic, partitions: topic.partitions.filter((at) => !byId.get(topic.topicId)?.has(at)) }))
    .filter(({ partitions }) => partitions.length > 0);
}

function union(topics: readonly NamedSharedTopic[], added: readonly NamedSharedTopic[]): NamedSharedTopic[] {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]));
  for (const { topicId, topicName, partitions } of added) {
    const all = new Set([...(byId.get(topicId)?.partitions ?? []), ...partitions]);
    byId.set(topicId, { topicId, topicName, partitions: [...all].sort((one, other) => one - other) });
  }
  return [...byId.values()];
}
