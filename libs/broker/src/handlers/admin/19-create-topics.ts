import type { ApiError, Clock } from '@trunkline/kernel';
import {
  type ConfigMap,
  type CreateTopicOutcome,
  type NewTopic,
  topicEntries,
  type MetadataManager,
} from '@trunkline/broker-metadata';
import { CreateTopics, type CreateTopicsRequest, type ResponseOf } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { withTimeout } from '../../core/with-timeout.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly metadata: MetadataManager;
}

type TopicResponse = ResponseOf<typeof CreateTopics>['topics'][number];
type TopicRequest = CreateTopicsRequest['topics'][number];

const THROTTLED_FROM = 6;
/** From this version on, the response includes the configs of the created topic. */
const CONFIGS_FROM = 5;

/**
 * CreateTopics (19), v2 to v7: creates each topic independently, and responds once they are usable on this broker.
 *
 * As in Kafka, -1 selects the broker's default in every version. A duplicated name gets one INVALID_REQUEST.
 * `validate_only` runs every check.
 *
 * Policy plugins are not supported. POLICY_VIOLATION only reports the broker's own limits.
 */
export const createTopics = handler<typeof CreateTopics, Dependencies>({
  api: CreateTopics,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  handle: async ({ topics, timeoutMs, validateOnly }, components, { apiVersion }) => {
    requireAtMost(topics.length, CHANGED_MAX);
    const wanted = topics.map(newTopicOf);
    const work = components.metadata.submit((controller) => controller.createTopics(wanted, { validateOnly }));
    const outcomes = await withTimeout(components.clock, timeoutMs, work);
    const byName = new Map(outcomes.map((outcome) => [outcome.name, outcome]));
    const once = new Map(topics.map((topic) => [topic.name, topic]));
    const results = [...once].flatMap(([name, topic]) => {
      const outcome = byName.get(name);
      return outcome === undefined ? [] : [buildResponse(outcome, topic, components, apiVersion)];
    });
    return { throttleTimeMs: 0, topics: results };
  },
  failed: ({ topics }, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    topics: topics.map(({ name }) => errorResult(name, error, apiVersion)),
  }),
});

function newTopicOf({ name, numPartitions, replicationFactor, assignments, configs }: TopicRequest): NewTopic {
  return { name, partitionCount: numPartitions, replicationFactor, assignments, configs };
}

function buildResponse(
  outcome: CreateTopicOutcome,
  topic: TopicRequest,
  components: Dependencies,
  apiVersion: number,
): TopicResponse {
  const { name, error, topicId, partitionCount, replicationFactor } = outcome;
  if (error !== undefined) return errorResult(name, error, apiVersion);
  return {
    name,
    ...(topicId !== undefined && { topicId }),
    ...adminError(undefined),
    numPartitions: partitionCount,
    replicationFactor,
    configs: apiVersion < CONFIGS_FROM ? [] : configsOf(topic, components),
  };
}

function errorResult(name: string, error: ApiError, apiVersion: number): TopicResponse {
  return { name, ...adminError(error, apiVersion, THROTTLED_FROM), configs: [] };
}

/** The effective configs of the new topic, sorted by name as in Kafka. */
function configsOf(
  { configs }: TopicRequest,
  { metadata, config }: Dependencies,
): NonNullable<TopicResponse['configs']> {
  const own: ConfigMap = new Map(configs.map(({ name, value }) => [name, value ?? '']));
  return topicEntries(own, metadata.image.configs, config.statics)
    .map(({ name, value, readOnly, source, sensitive }) => ({
      name,
      value,
      readOnly,
      configSource: source,
      isSensitive: sensitive,
    }))
    .toSorted((left, right) => (left.name < right.name ? -1 : 1));
}
