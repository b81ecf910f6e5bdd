import { ApiError, type Uuid } from '@trunkline/kernel';
import {
  CreatePartitions,
  type CreatePartitionsRequest,
  CreateTopics,
  type CreateTopicsRequest,
  type DeleteTopicsRequest,
} from '@trunkline/kafka-protocol';
import { brokerNumber, type MetadataManager } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { AnyHandler } from '../server/handler.js';
import type { RequestContext } from '../server/request-context.js';
import type { ClientQuotas } from './client-quotas.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly quotas?: ClientQuotas;
}

const EXCEEDED = new ApiError('THROTTLING_QUOTA_EXCEEDED', 'The controller mutation quota is exceeded; retry later');

/** The topics of one request. */
interface Mutations {
  /** The fields that list the topics in the request and in the response. */
  readonly fields: readonly [request: string, response: string];
  /** Whether the client knows THROTTLING_QUOTA_EXCEEDED. Older ones are only delayed. */
  readonly isStrict: boolean;
  readonly topics: readonly {
    readonly item: unknown;
    readonly name: string | undefined;
    readonly partitions: number;
  }[];
}

type Results = readonly { readonly name: string | null; readonly errorCode: number }[];

/**
 * Charges the partitions that CreateTopics, CreatePartitions or DeleteTopics changes to `controller_mutation_rate`
 * (KIP-599). A topic is admitted while the client is within its quota, however many partitions it has. It is charged
 * before the change, so that concurrent requests see it, and refunded if the change fails.
 */
export function withMutationQuota<Inner>(inner: AnyHandler<Inner>): AnyHandler<Inner & Dependencies> {
  const handle: AnyHandler<Inner & Dependencies>['handle'] = async (request, components, context) => {
    const { quotas } = components;
    const quota = quotas?.of(context)?.controller_mutation_rate;
    if (quotas === undefined || quota === undefined || Reflect.get(request as object, 'validateOnly') === true) {
      return inner.handle(request, components, context);
    }
    const { fields, isStrict, topics } = mutationsOf(inner.api.key, request, context.apiVersion, components);
    const admitted = new Set<Mutations['topics'][number]>();
    for (const topic of topics) {
      if (isStrict && topic.partitions > 0 && quotas.throttleMs(quota) > 0) continue;
      quotas.charge(quota, topic.partitions);
      admitted.add(topic);
    }
    const part = (isAdmitted: boolean): unknown => ({
      ...(request as object),
      [fields[0]]: topics.filter((topic) => admitted.has(topic) === isAdmitted).map(({ item }) => item),
    });
    const resultsOf = (response: unknown): Results => Reflect.get(response as object, fields[1]) as Results;
    let results: Results = [];
    try {
      results = resultsOf(await inner.handle(part(true), components, context));
    } finally {
      const changed = new Set(results.flatMap(({ name, errorCode }) => (errorCode === 0 ? [name] : [])));
      for (const { name, partitions } of admitted) if (!changed.has(name ?? '')) quotas.charge(quota, -partitions);
    }
    const rejected = resultsOf(inner.failed(part(false), EXCEEDED, context));
    const throttleTimeMs = isStrict && rejected.length === 0 ? 0 : quotas.count(quota, quotas.throttleMs(quota));
    return { throttleTimeMs, [fields[1]]: [...results, ...rejected] };
  };
  return { ...inner, handle };
}

/**
 * Auto-creates those of the topics that the client's `controller_mutation_rate` admits, and returns the failures. The
 * controller sees the broker as the origin of these creations, so each broker charges them itself.
 */
export async function createWithinQuota(
  names: readonly string[],
  { quotas, metadata, config }: Dependencies,
  context: RequestContext,
  create: (names: readonly string[]) => Promise<ReadonlyMap<string, ApiError>>,
): Promise<ReadonlyMap<string, ApiError>> {
  const quota = quotas?.of(context)?.controller_mutation_rate;
  if (quotas === undefined || quota === undefined) return create(names);
  const partitions = brokerNumber(metadata.image.configs, config.statics, 'num.partitions');
  const admitted: string[] = [];
  for (const name of names) {
    if (quotas.count(quota, quotas.throttleMs(quota)) > 0) break;
    quotas.charge(quota, partitions);
    admitted.push(name);
  }
  const failures = await create(admitted);
  quotas.charge(quota, -partitions * failures.size);
  return failures;
}

function mutationsOf(apiKey: number, request: unknown, apiVersion: number, components: Dependencies): Mutations {
  const { image } = components.metadata;
  const countOf = (name: string): number | undefined => image.topics.byName(name)?.partitions.length;
  const limit = brokerNumber(image.configs, components.config.statics, 'max.partitions');
  const bounded = (partitions: number): number => Math.max(0, Math.min(partitions, limit));
  if (apiKey === CreateTopics.key) {
    const byDefault = brokerNumber(image.configs, components.config.statics, 'num.partitions');
    const topics = (request as CreateTopicsRequest).topics.map((item) => {
      const { name, assignments, numPartitions } = item;
      const partitions = assignments.length || (numPartitions === -1 ? byDefault : numPartitions);
      return { item, name, partitions: countOf(name) === undefined ? bounded(partitions) : 0 };
    });
    return { fields: ['topics', 'topics'], isStrict: apiVersion >= 6, topics };
  }
  if (apiKey === CreatePartitions.key) {
    const topics = (request as CreatePartitionsRequest).topics.map((item) => {
      const { name, count } = item;
      return { item, name, partitions: bounded(count - (countOf(name) ?? count)) };
    });
    return { fields: ['topics', 'results'], isStrict: apiVersion >= 3, topics };
  }
  const deleted = (item: unknown, name: string | null, topicId?: Uuid): Mutations['topics'][number] => {
    const topic = name === null ? topicId && image.topics.byId(topicId) : image.topics.byName(name);
    return { item, name: topic?.name, partitions: topic?.partitions.length ?? 0 };
  };
  const { topics, topicNames } = request as DeleteTopicsRequest;
  const isStrict = apiVersion >= 5;
  return apiVersion >= 6
    ? { fields: ['topics', 'responses'], isStrict, topics: topics.map((one) => deleted(one, one.name, one.topicId)) }
    : { fields: ['topicNames', 'responses'], isStrict, topics: topicNames.map((name) => deleted(name, name)) };
}
