import { ApiError, printable, type Logger } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES } from '@trunkline/broker-metadata';
import type {
  DescribeConfigs,
  IncrementalAlterConfigs,
  IncrementalAlterConfigsRequest,
  ResponseOf,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { AdjustableLogger, LOGGER_LEVELS, type LoggerLevel } from '../../core/adjustable-logger.js';
import { adminError } from '../admin-error.js';
import type { ForwardedHandler } from '../controller/forwarded.js';
import { partitionError } from '../../core/partition-error.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly logger: Logger;
}

type Resource = IncrementalAlterConfigsRequest['resources'][number];
type AlterResponse = ResponseOf<typeof IncrementalAlterConfigs>;
type Configs = ResponseOf<typeof DescribeConfigs>['results'][number]['configs'];

/** The name of a broker's only logger. */
const ROOT = 'root';
const DYNAMIC_BROKER_LOGGER_CONFIG = 6;
const SET = 0;
const DELETE = 1;

/** The loggers of this broker and their levels. There is none if the hosting application controls the level. */
export function loggerConfigs(resourceName: string, { config, logger }: Dependencies): Configs {
  requireThisNode(resourceName, config.nodeId);
  if (!(logger instanceof AdjustableLogger)) return [];
  const flags = { readOnly: false, isSensitive: false, synonyms: [] };
  return [{ name: ROOT, value: logger.level, configSource: DYNAMIC_BROKER_LOGGER_CONFIG, ...flags }];
}

/**
 * Makes IncrementalAlterConfigs change logger levels on the broker that receives the request (KIP-412), and pass only
 * the other resources to the active controller. A level is not stored, so it lasts until the broker restarts.
 */
export function withLoggerLevels<Inner>(inner: ForwardedHandler<Inner>): ForwardedHandler<Inner & Dependencies> {
  return {
    ...inner,
    handle: async (body, components, context): Promise<unknown> => {
      const request = body as IncrementalAlterConfigsRequest;
      const { resources, validateOnly } = request;
      const loggers = resources.filter(isLogger);
      if (loggers.length === 0) return inner.handle(request, components, context);
      requireAtMost(resources.length, CHANGED_MAX);
      const others = { ...request, resources: resources.filter((resource) => !isLogger(resource)) };
      const forwarded =
        others.resources.length === 0
          ? []
          : ((await inner.handle(others, components, context)) as AlterResponse).responses;
      const isRepeated =
        loggers.filter(({ resourceName }) => resourceName === `${components.config.nodeId}`).length > 1;
      const alter = (resource: Resource): AlterResponse['responses'][number] => {
        const { resourceType, resourceName } = resource;
        const error = isRepeated
          ? new ApiError('INVALID_REQUEST', 'The resource is listed more than once in the request')
          : alterLogger(resource, validateOnly, components);
        return { resourceType, resourceName, ...adminError(error) };
      };
      const results = forwarded.values();
      const responses = resources.flatMap((one) => (isLogger(one) ? alter(one) : (results.next().value ?? [])));
      return { throttleTimeMs: 0, responses };
    },
  };
}

function isLogger({ resourceType }: Resource): boolean {
  return resourceType === CONFIG_RESOURCE_TYPES.brokerLogger;
}

function alterLogger(
  { resourceName, configs }: Resource,
  validateOnly: boolean,
  { config, logger }: Dependencies,
): ApiError | undefined {
  try {
    requireThisNode(resourceName, config.nodeId);
    if (new Set(configs.map(({ name }) => name)).size < configs.length) {
      throw new ApiError('INVALID_REQUEST', 'A logger is listed more than once');
    }
    const [level] = configs.map(levelOf);
    if (level === undefined) return undefined;
    if (!(logger instanceof AdjustableLogger)) {
      throw new ApiError('INVALID_CONFIG', 'The application that embeds this broker controls its log level');
    }
    if (validateOnly) return undefined;
    logger.warn(`a client changes the log level from ${logger.level} to ${level}`);
    logger.level = level;
    return undefined;
  } catch (reason) {
    return partitionError(reason);
  }
}

function levelOf({ name, configOperation, value }: Resource['configs'][number]): LoggerLevel {
  if (configOperation !== SET && (name === ROOT || configOperation !== DELETE)) {
    throw new ApiError('INVALID_REQUEST', `The level of the logger ${printable(name, 100)} can only be set`);
  }
  if (name !== ROOT) {
    throw new ApiError('INVALID_CONFIG', `There is no logger ${printable(name, 100)}; the only logger is ${ROOT}`);
  }
  const level = LOGGER_LEVELS.find((known) => known === value);
  if (level !== undefined) return level;
  throw new ApiError('INVALID_CONFIG', `The level of ${ROOT} must be one of ${LOGGER_LEVELS.join(', ')}`);
}

function requireThisNode(resourceName: string, nodeId: number): void {
  if (resourceName === String(nodeId)) return;
  throw new ApiError('INVALID_REQUEST', `This is broker ${nodeId}; send a request about loggers to their own broker`);
}
