import { ApiError, printable, type Logger } from '@trunkline/kernel';
import {
  CONFIG_RESOURCE_TYPES,
  type ConfigAlteration,
  type ConfigResourceType,
  type MetadataManager,
} from '@trunkline/broker-metadata';
import { checkUnusedConfig, unusedConfigsOf } from '../../config/unused-configs.js';
import { adminError, type AdminError } from '../admin-error.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';

interface Dependencies {
  readonly logger: Logger;
  readonly metadata: MetadataManager;
}

/** A resource as AlterConfigs and IncrementalAlterConfigs name it. */
export interface NamedResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** The result that both APIs return for a resource. */
export type AlterResult = NamedResource & AdminError;

/**
 * Alters each resource independently, and returns the results in request order. Every occurrence of a duplicated
 * resource gets INVALID_REQUEST, as does a resource of an unknown type.
 */
export async function alteredConfigs<Resource extends NamedResource>(
  resources: readonly Resource[],
  alterationOf: (resource: Resource, type: ConfigResourceType) => ConfigAlteration | ApiError,
  validateOnly: boolean,
  components: Dependencies,
): Promise<readonly AlterResult[]> {
  const { metadata, logger } = components;
  requireAtMost(resources.length, CHANGED_MAX);
  const times = new Map<string, number>();
  for (const resource of resources) times.set(keyOf(resource), (times.get(keyOf(resource)) ?? 0) + 1);
  const validated = resources.map((resource, position) => {
    if (times.get(keyOf(resource)) !== 1) {
      return new ApiError(
        'INVALID_REQUEST',
        `The resource is listed more than once in the request, including at index ${position}`,
      );
    }
    const type = Object.values(CONFIG_RESOURCE_TYPES).find((known) => known === resource.resourceType);
    if (type !== undefined) return checked(alterationOf(resource, type));
    return new ApiError('INVALID_REQUEST', `Unknown resource type ${resource.resourceType}`);
  });
  const alterations = validated.flatMap((one) => (one instanceof ApiError ? [] : [one]));
  const outcomes = await metadata.submit((controller) => controller.alterConfigs(alterations, { validateOnly }));
  const errors = new Map(outcomes.map(({ resource, error }) => [resource, error]));
  const unused = validateOnly
    ? []
    : alterations.filter(({ resource }) => !errors.get(resource)).flatMap(unusedConfigsOf);
  if (unused.length > 0)
    logger.warn(`these configs are stored, but have no effect: ${printable(unused.join(', '), 400)}`);
  return resources.map(({ resourceType, resourceName }, position) => {
    const one = validated[position];
    const error = one instanceof ApiError ? one : one && errors.get(one.resource);
    return { resourceType, resourceName, ...adminError(error) };
  });
}

function checked(alteration: ConfigAlteration | ApiError): ConfigAlteration | ApiError {
  if (alteration instanceof ApiError) return alteration;
  try {
    for (const name of unusedConfigsOf(alteration)) checkUnusedConfig(name, alteration.resource.name === '');
    return alteration;
  } catch (reason) {
    if (reason instanceof ApiError) return reason;
    throw reason;
  }
}

function keyOf({ resourceType, resourceName }: NamedResource): string {
  return `${resourceType}:${resourceName}`;
}
