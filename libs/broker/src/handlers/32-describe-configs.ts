import { ApiError } from '@trunkline/kernel';
import {
  CONFIG_RESOURCE_TYPES,
  CONFIG_TYPE_CODES,
  type ConfigEntry,
  brokerDefaultEntries,
  brokerEntries,
  clientMetricsEntries,
  groupEntries,
  topicEntries,
  topicNameFault,
} from '@trunkline/metadata';
import { DescribeConfigs, type DescribeConfigsRequest, type ResponseOf, errorCode } from '@trunkline/protocol';
import type { Parts } from '../parts.js';
import { handler } from '../server/handler.js';
import { ownConfig } from './own-config.js';
import { partitionError } from './partition-error.js';
import { DESCRIBED_MAX, refuseLarge } from './request-size.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../server/request-limits.js';
import { ResponseBudget, totalBytes } from './response-budget.js';

type ResourceRequest = DescribeConfigsRequest['resources'][number];
type ResourceAnswer = ResponseOf<typeof DescribeConfigs>['results'][number];

/**
 * DescribeConfigs (32), v1 to v4: returns the configs, with their sources, of a topic, this broker, a group or a client
 * metrics subscription. An empty broker name returns only the cluster-wide defaults that were set.
 *
 * Null or empty keys select all configs, and unknown keys are omitted. Another broker's configs get INVALID_REQUEST. As
 * in Kafka, the error message of a success is empty, not null.
 *
 * Broker loggers are not supported.
 */
export const describeConfigs = handler<typeof DescribeConfigs>({
  api: DescribeConfigs,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  handle: (request, parts) => {
    refuseLarge(request.resources.length, DESCRIBED_MAX);
    const describing: Describing = { request, parts, budget: new ResponseBudget(), configs: new Map() };
    const results = request.resources.map((resource) => describe(resource, describing));
    return { throttleTimeMs: 0, results };
  },
  failed: ({ resources }, error) => ({ throttleTimeMs: 0, results: resources.map((one) => refused(one, error)) }),
});

type Configs = ResourceAnswer['configs'];

interface Describing {
  readonly request: DescribeConfigsRequest;
  readonly parts: Parts;
  readonly budget: ResponseBudget;
  /** The configs built so far, by {@link configsKey}. */
  readonly configs: Map<string, Configs>;
}

function describe(resource: ResourceRequest, describing: Describing): ResourceAnswer {
  const { resourceType, resourceName, configurationKeys } = resource;
  const { request, parts, budget } = describing;
  const build = (): Configs => {
    const key = configsKey(resource, parts);
    const all = describing.configs.get(key) ?? entriesOf(resource, parts).map((entry) => configAnswer(entry, request));
    describing.configs.set(key, all);
    const wanted = new Set(configurationKeys);
    return wanted.size === 0 ? all : all.filter(({ name }) => wanted.has(name));
  };
  try {
    const configs = budget.take(`${resourceType} ${resourceName}`, build, (built) => totalBytes(built, configBytes));
    return { errorCode: 0, errorMessage: '', resourceType, resourceName, configs };
  } catch (reason) {
    return refused(resource, partitionError(reason));
  }
}

/** Resources with the same overrides have the same configs, so thousands of topics share a few lists. */
function configsKey({ resourceType, resourceName }: ResourceRequest, parts: Parts): string {
  const { topic, group, clientMetrics } = CONFIG_RESOURCE_TYPES;
  if (resourceType === topic) refuseUnknownTopic(resourceName, parts);
  else if (resourceType === group || resourceType === clientMetrics) refuseEmptyName(resourceName);
  else return `${resourceType} ${resourceName}`;
  return JSON.stringify([resourceType, ...parts.metadata.image.configs.of(resourceType, resourceName)]);
}

function configBytes({ name, value, synonyms, documentation }: Configs[number]): number {
  const synonymBytes = totalBytes(synonyms ?? [], (synonym) => synonym.name.length + (synonym.value?.length ?? 0));
  return 8 + name.length + (value?.length ?? 0) + (documentation?.length ?? 0) + synonymBytes;
}

function configAnswer(entry: ConfigEntry, request: DescribeConfigsRequest): ResourceAnswer['configs'][number] {
  return {
    name: entry.name,
    value: entry.value,
    readOnly: entry.readOnly,
    configSource: entry.source,
    isSensitive: entry.sensitive,
    synonyms: request.includeSynonyms ? entry.synonyms : [],
    configType: CONFIG_TYPE_CODES[entry.type],
    documentation: request.includeDocumentation ? entry.documentation : null,
  };
}

function entriesOf({ resourceType, resourceName }: ResourceRequest, parts: Parts): readonly ConfigEntry[] {
  const { metadata, config } = parts;
  const { configs } = metadata.image;
  switch (resourceType) {
    case CONFIG_RESOURCE_TYPES.topic:
      return topicEntries(configs.of(resourceType, resourceName), configs, config.statics);
    case CONFIG_RESOURCE_TYPES.broker:
      if (resourceName === '') return brokerDefaultEntries(configs);
      refuseOtherBroker(resourceName, parts);
      return brokerEntries(configs, ownConfig(parts));
    case CONFIG_RESOURCE_TYPES.group:
      return groupEntries(resourceName, configs, config.statics);
    case CONFIG_RESOURCE_TYPES.clientMetrics:
      return clientMetricsEntries(resourceName, configs, config.statics);
    default:
      throw new ApiError('INVALID_REQUEST', `Resource type ${resourceType} is not supported`);
  }
}

function refuseUnknownTopic(name: string, { metadata }: Parts): void {
  const fault = topicNameFault(name);
  if (fault !== undefined) throw new ApiError('INVALID_TOPIC_EXCEPTION', fault);
  if (metadata.image.topics.byName(name) !== undefined) return;
  throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${name} does not exist`);
}

function refuseOtherBroker(name: string, { config }: Parts): void {
  if (name === String(config.nodeId)) return;
  throw new ApiError('INVALID_REQUEST', `This is broker ${config.nodeId}; request a broker's configs from that broker`);
}

function refuseEmptyName(name: string): void {
  if (name === '') throw new ApiError('INVALID_REQUEST', 'The name of the resource is empty');
}

function refused({ resourceType, resourceName }: ResourceRequest, error: ApiError): ResourceAnswer {
  return { errorCode: errorCode(error.code), errorMessage: error.detail, resourceType, resourceName, configs: [] };
}
