import { ApiError } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, type MetadataImage, type MetadataManager } from '@trunkline/broker-metadata';
import { ListConfigResources, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

type NamesOf = (image: MetadataImage) => readonly string[];
type Resource = ResponseOf<typeof ListConfigResources>['configResources'][number];

/** Lists the names of each resource type: all topics, brokers and loggers, and others if they have overrides. */
const NAMES: ReadonlyMap<number, NamesOf> = new Map<number, NamesOf>([
  [CONFIG_RESOURCE_TYPES.group, ({ configs }) => configs.names(CONFIG_RESOURCE_TYPES.group)],
  [CONFIG_RESOURCE_TYPES.clientMetrics, ({ configs }) => configs.names(CONFIG_RESOURCE_TYPES.clientMetrics)],
  [CONFIG_RESOURCE_TYPES.brokerLogger, ({ brokers }) => Array.from(brokers.keys(), String)],
  [CONFIG_RESOURCE_TYPES.broker, ({ brokers }) => Array.from(brokers.keys(), String)],
  [CONFIG_RESOURCE_TYPES.topic, ({ topics }) => Array.from(topics, ({ name }) => name)],
]);

/**
 * ListConfigResources (74): v0 lists client metrics subscriptions; v1 lists resources of the requested types, or of all
 * types (KIP-1142).
 *
 * An unknown type gets UNSUPPORTED_VERSION for the whole request.
 */
export const listConfigResources = handler<typeof ListConfigResources, Dependencies>({
  api: ListConfigResources,
  handle: ({ resourceTypes }, { metadata: { image } }, { apiVersion }) => {
    const request = apiVersion === 0 ? [CONFIG_RESOURCE_TYPES.clientMetrics] : resourceTypes;
    const unknown = request.find((type) => !NAMES.has(type));
    if (unknown !== undefined) throw new ApiError('UNSUPPORTED_VERSION', `Unknown resource type ${unknown}`);
    const configResources = [...NAMES].flatMap(([resourceType, namesOf]): Resource[] => {
      if (request.length > 0 && !request.includes(resourceType)) return [];
      return namesOf(image).map((resourceName) => ({ resourceName, resourceType }));
    });
    return { throttleTimeMs: 0, errorCode: 0, configResources };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code), configResources: [] }),
});
