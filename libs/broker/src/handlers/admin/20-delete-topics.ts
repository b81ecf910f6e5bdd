import { ApiError, type Uuid, ZERO_UUID, type Clock } from '@trunkline/kernel';
import type { MetadataImage, TopicTarget, MetadataManager } from '@trunkline/broker-metadata';
import { DeleteTopics, type DeleteTopicsRequest, type ResponseOf } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { withTimeout } from '../../core/with-timeout.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metadata: MetadataManager;
}

type TopicResponse = ResponseOf<typeof DeleteTopics>['responses'][number];

const BY_ID_FROM = 6;
const THROTTLED_FROM = 5;
/** Clients of earlier versions do not know TOPIC_DELETION_DISABLED. */
const DISABLED_FROM = 3;

/** A topic as the request identifies it: by name, by id, or mistakenly by both or neither. */
interface Named {
  readonly name: string | null;
  readonly topicId: Uuid;
}

/** A topic that gets an entry in the response, in request order. */
interface TopicEntry extends Named {
  readonly target: TopicTarget | undefined;
  readonly fault: ApiError | undefined;
}

/**
 * DeleteTopics (20), v1 to v6: deletes each topic independently, by name or id. Responds once they are deleted on this
 * broker, so a topic of the same name can be created immediately.
 *
 * A duplicated topic gets one INVALID_REQUEST and is not deleted. Internal topics get TOPIC_DELETION_DISABLED; Kafka
 * would delete them and lose the offsets of all groups.
 */
export const deleteTopics = handler<typeof DeleteTopics, Dependencies>({
  api: DeleteTopics,
  handle: async (request, { metadata, clock }, { apiVersion }) => {
    const named = namedIn(request, apiVersion);
    requireAtMost(named.length, CHANGED_MAX);
    const entries = entriesOf(named, metadata.image);
    const targets = entries.flatMap(({ target }) => target ?? []);
    const work = metadata.submit((controller) => controller.deleteTopics(targets));
    const outcomes = new Map((await withTimeout(clock, request.timeoutMs, work)).map((one) => [one.target, one]));
    const responses = entries.map((position): TopicResponse => {
      const outcome = position.target && outcomes.get(position.target);
      return {
        name: outcome?.name ?? position.name,
        topicId: outcome?.topicId ?? position.topicId,
        ...encodeError(position.fault ?? outcome?.error, apiVersion),
      };
    });
    return { throttleTimeMs: 0, responses };
  },
  failed: (request, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    responses: namedIn(request, apiVersion).map((named) => ({ ...named, ...encodeError(error, apiVersion) })),
  }),
});

function namedIn({ topics, topicNames }: DeleteTopicsRequest, apiVersion: number): readonly Named[] {
  return apiVersion >= BY_ID_FROM ? topics : topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
}

function entriesOf(named: readonly Named[], { topics }: MetadataImage): readonly TopicEntry[] {
  const entries = new Map<string, TopicEntry>();
  const namedIds = new Set<string>();
  for (const { name, topicId } of named) {
    const key = `${name ?? ''}/${topicId}`;
    const isDuplicate = entries.has(key);
    const known = name === null ? undefined : topics.byName(name);
    entries.set(key, { name, topicId, ...targetOf(name, topicId, isDuplicate) });
    if (topicId !== ZERO_UUID) namedIds.add(topicId);
    else if (known !== undefined) namedIds.add(`name of ${known.id}`);
  }
  return [...entries.values()].flatMap((position) => {
    const topic = position.name === null ? topics.byId(position.topicId) : topics.byName(position.name);
    const isNamedTwice = topic !== undefined && namedIds.has(topic.id) && namedIds.has(`name of ${topic.id}`);
    if (!isNamedTwice) return [position];
    if (position.name === null) return [];
    const fault = new ApiError('INVALID_REQUEST', `Topic ${topic.name} is listed both by name and by id`);
    return [{ name: topic.name, topicId: topic.id, target: undefined, fault }];
  });
}

function targetOf(name: string | null, topicId: Uuid, isDuplicate: boolean): Pick<TopicEntry, 'target' | 'fault'> {
  const invalid = (why: string): Pick<TopicEntry, 'target' | 'fault'> => ({
    target: undefined,
    fault: new ApiError('INVALID_REQUEST', why),
  });
  if (isDuplicate) return invalid('The topic is listed twice in the request');
  if (name !== null) {
    return topicId === ZERO_UUID
      ? { target: { name }, fault: undefined }
      : invalid('Specify either the topic name or the topic id, not both');
  }
  return topicId === ZERO_UUID
    ? invalid('Specify a topic name or a topic id')
    : { target: { topicId }, fault: undefined };
}

function encodeError(error: ApiError | undefined, apiVersion: number): ReturnType<typeof adminError> {
  if (error?.code === 'TOPIC_DELETION_DISABLED' && apiVersion < DISABLED_FROM) {
    return adminError(new ApiError('INVALID_REQUEST', error.detail));
  }
  return adminError(error, apiVersion, THROTTLED_FROM);
}
