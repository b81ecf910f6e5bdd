import { ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { MetadataImage, TopicTarget } from '@trunkline/metadata';
import { DeleteTopics, type DeleteTopicsRequest, type ResponseOf } from '@trunkline/protocol';
import { handler } from '../server/handler.js';
import { adminError } from './admin-error.js';
import { inTime } from './in-time.js';
import { CHANGED_MAX, refuseLarge } from './request-size.js';

type TopicAnswer = ResponseOf<typeof DeleteTopics>['responses'][number];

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
interface Place extends Named {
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
export const deleteTopics = handler<typeof DeleteTopics>({
  api: DeleteTopics,
  handle: async (request, { metadata, clock }, { apiVersion }) => {
    const named = namedIn(request, apiVersion);
    refuseLarge(named.length, CHANGED_MAX);
    const places = placesOf(named, metadata.image);
    const targets = places.flatMap(({ target }) => target ?? []);
    const work = metadata.submit((controller) => controller.deleteTopics(targets));
    const outcomes = new Map((await inTime(clock, request.timeoutMs, work)).map((one) => [one.target, one]));
    const responses = places.map((place): TopicAnswer => {
      const outcome = place.target && outcomes.get(place.target);
      return {
        name: outcome?.name ?? place.name,
        topicId: outcome?.topicId ?? place.topicId,
        ...told(place.fault ?? outcome?.error, apiVersion),
      };
    });
    return { throttleTimeMs: 0, responses };
  },
  failed: (request, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    responses: namedIn(request, apiVersion).map((named) => ({ ...named, ...told(error, apiVersion) })),
  }),
});

function namedIn({ topics, topicNames }: DeleteTopicsRequest, apiVersion: number): readonly Named[] {
  return apiVersion >= BY_ID_FROM ? topics : topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
}

function placesOf(named: readonly Named[], { topics }: MetadataImage): readonly Place[] {
  const places = new Map<string, Place>();
  const namedIds = new Set<string>();
  for (const { name, topicId } of named) {
    const key = `${name ?? ''}/${topicId}`;
    const isTwin = places.has(key);
    const known = name === null ? undefined : topics.byName(name);
    places.set(key, { name, topicId, ...targetOf(name, topicId, isTwin) });
    if (topicId !== ZERO_UUID) namedIds.add(topicId);
    else if (known !== undefined) namedIds.add(`name of ${known.id}`);
  }
  return [...places.values()].flatMap((place) => {
    const topic = place.name === null ? topics.byId(place.topicId) : topics.byName(place.name);
    const isNamedTwice = topic !== undefined && namedIds.has(topic.id) && namedIds.has(`name of ${topic.id}`);
    if (!isNamedTwice) return [place];
    if (place.name === null) return [];
    const fault = new ApiError('INVALID_REQUEST', `Topic ${topic.name} is listed both by name and by id`);
    return [{ name: topic.name, topicId: topic.id, target: undefined, fault }];
  });
}

function targetOf(name: string | null, topicId: Uuid, isTwin: boolean): Pick<Place, 'target' | 'fault'> {
  const refuse = (why: string): Pick<Place, 'target' | 'fault'> => ({
    target: undefined,
    fault: new ApiError('INVALID_REQUEST', why),
  });
  if (isTwin) return refuse('The topic is listed twice in the request');
  if (name !== null) {
    return topicId === ZERO_UUID
      ? { target: { name }, fault: undefined }
      : refuse('Specify either the topic name or the topic id, not both');
  }
  return topicId === ZERO_UUID ? refuse('Specify a topic name or a topic id') : { target: { topicId }, fault: undefined };
}

function told(error: ApiError | undefined, apiVersion: number): ReturnType<typeof adminError> {
  if (error?.code === 'TOPIC_DELETION_DISABLED' && apiVersion < DISABLED_FROM) {
    return adminError(new ApiError('INVALID_REQUEST', error.detail));
  }
  return adminError(error, apiVersion, THROTTLED_FROM);
}
