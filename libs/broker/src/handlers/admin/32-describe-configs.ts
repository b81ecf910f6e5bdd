import { ApiError, type Logger } from '@trunkline/kernel';
import {
  CONFIG_RESOURCE_TYPES,
  CONFIG_TYPE_CODES,
  type ConfigEntry,
  brokerDefaultEntries,
  brokerEntries,
  isUnusedBrokerConfig,
  clientMetricsEntries,
  groupEntries,
  topicEntries,
  topicNameFault,
  type MetadataManager,
} from '@trunkline/broker-metadata';
import { DescribeConfigs, type DescribeConfigsRequest, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import { loggerConfigs } from './broker-loggers.js';
import { ownConfig } from './own-config.js';
import { partitionError } from '../../core/partition-error.js';
import { DESCRIBED_MAX, requireAtMost } from './request-size.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import { ResponseBudget, totalBytes } from '../response-budget.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly logger: Logger;
  readonly metadata: MetadataManager;
}

type ResourceRequest = DescribeConfigsRequest['resources'][number];
type ResourceResult = ResponseOf<typeof DescribeConfigs>['results'][number];

const UNKNOWN_TYPE = 0;

/**
 * DescribeConfigs (32), v1 to v4: returns the configs, with their sources, of a topic, this broker, its loggers, a
 * group or a client metrics subscription. An empty broker name returns only the cluster-wide defaults that were set.
 *
 * Null or empty keys select all configs, and unknown keys are omitted. Another broker's configs get INVALID_REQUEST. As
 * in Kafka, the error message of a success is empty, not null.
 */
export const describeConfigs = handler<typeof DescribeConfigs, Dependencies>({
  api: DescribeConfigs,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  handle: (request, components) => {
    requireAtMost(request.resources.length, DESCRIBED_MAX);
    const describing: Describing = { request, components, budget: new ResponseBudget(), configs: new Map() };
    const results = request.resources.map((resource) => describe(resource, describing));
    return { throttleTimeMs: 0, results };
  },
  failed: ({ resources }, error) => ({ throttleTimeMs: 0, results: resources.map((one) => errorResult(one, error)) }),
});

type Configs = ResourceResult['configs'];

interface Describing {
  readonly request: DescribeConfigsRequest;
  readonly components: Dependencies;
  readonly budget: ResponseBudget;
  /** The configs built so far, by {@link configsKey}. */
  readonly configs: Map<string, Configs>;
}

function describe(resource: ResourceRequest, describing: Describing): ResourceResult {
  const { resourceType, resourceName, configurationKeys } = resource;
  const { components, budget } = describing;
  const build = (): Configs => {
    const key = configsKey(resource, components);
    const all = describing.configs.getOrInsertComputed(key, () => configsOf(resource, describing));
    const wanted = new Set(configurationKeys);
    return wanted.size === 0 ? all : all.filter(({ name }) => wanted.has(name));
  };
  try {
    const configs = budget.take(`${resourceType} ${resourceName}`, build, (built) => totalBytes(built, configBytes));
    return { errorCode: 0, errorMessage: '', resourceType, resourceName, configs };
  } catch (reason) {
    return errorResult(resource, partitionError(reason));
  }
}

function configsOf(resource: ResourceRequest, { request, components }: Describing): Configs {
  const { resourceType, resourceName } = resource;
  if (resourceType === CONFIG_RESOURCE_TYPES.brokerLogger) return loggerConfigs(resourceName, components);
  return entriesOf(resource, components).map((entry) => configResult(entry, request));
}

/** Resources with the same overrides have the same configs, so thousands of topics share a few lists. */
function configsKey({ resourceType, resourceName }: ResourceRequest, components: Dependencies): string {
  const { topic, group, clientMetrics } = CONFIG_RESOURCE_TYPES;
  if (resourceType === topic) requireTopic(resourceName, components);
  else if (resourceType === group || resourceType === clientMetrics) requireName(resourceName);
  else return `${resourceType} ${resourceName}`;
  return JSON.stringify([resourceType, ...components.metadata.image.configs.of(resourceType, resourceName)]);
}

function configBytes({ name, value, synonyms, documentation }: Configs[number]): number {
  const synonymBytes = totalBytes(synonyms ?? [], (synonym) => synonym.name.length + (synonym.value?.length ?? 0));
  return 8 + name.length + (value?.length ?? 0) + (documentation?.length ?? 0) + synonymBytes;
}

function configResult(entry: ConfigEntry, request: DescribeConfigsRequest): ResourceResult['configs'][number] {
  return {
    name: entry.name,
    value: entry.value,
    readOnly: entry.readOnly,
    configSource: entry.source,
    isSensitive: entry.sensitive,
    synonyms: request.includeSynonyms ? entry.synonyms : [],
    configType: entry.sensitive && isUnusedBrokerConfig(entry.name) ? UNKNOWN_TYPE : CONFIG_TYPE_CODES[entry.type],
    documentation: request.includeDocumentation ? entry.documentation : null,
  };
}

function entriesOf({ resourceType, resourceName }: ResourceRequest, components: Dependencies): readonly ConfigEntry[] {
  const { metadata, config } = components;
  const { configs } = metadata.image;
  switch (resourceType) {
    case CONFIG_RESOURCE_TYPES.topic:
      return topicEntries(configs.of(resourceType, resourceName), configs, config.statics);
    case CONFIG_RESOURCE_TYPES.broker:
      if (resourceName === '') return brokerDefaultEntries(configs);
      requireThisBroker(resourceName, components);
      return brokerEntries(configs, ownConfig(components));
    case CONFIG_RESOURCE_TYPES.group:
      return groupEntries(resourceName, configs, config.statics);
    case CONFIG_RESOURCE_TYPES.clientMetrics:
      return clientMetricsEntries(resourceName, configs, config.statics);
    default:
      throw new ApiError('INVALID_REQUEST', `Resource type ${resourceType} is not supported`);
  }
}

function requireTopic(name: string, { metadata }: Dependencies): void {
  const problem = topicNameFault(name);
  if (problem !== undefined) throw new ApiError('INVALID_TOPIC_EXCEPTION', problem);
  if (metadata.image.topics.byName(name) !== undefined) return;
  throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${name} does not exist`);
}

function requireThisBroker(name: string, { config }: Dependencies): void {
  if (name === String(config.nodeId)) return;
  throw new ApiError('INVALID_REQUEST', `This is broker ${config.nodeId}; request a broker's configs from that broker`);
}

function requireName(name: string): void {
  if (name === '') throw new ApiError('INVALID_REQUEST', 'The name of the resource is empty');
}

function errorResult({ resourceType, resourceName }: ResourceRequest, error: ApiError): ResourceResult {
  return { errorCode: errorCode(error.code), errorMessage: error.detail, resourceType, resourceName, configs: [] };
}
