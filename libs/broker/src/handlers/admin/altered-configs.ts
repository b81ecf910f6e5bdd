import { ApiError } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, type ConfigAlteration, type ConfigResourceType } from '@trunkline/metadata';
import type { BrokerComponents } from '../../components.js';
import { adminError, type AdminError } from '../admin-error.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';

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
  { metadata }: BrokerComponents,
): Promise<readonly AlterResult[]> {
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
    if (type !== undefined) return alterationOf(resource, type);
    return new ApiError('INVALID_REQUEST', `Unknown resource type ${resource.resourceType}`);
  });
  const alterations = validated.flatMap((one) => (one instanceof ApiError ? [] : [one]));
  const outcomes = await metadata.submit((controller) => controller.alterConfigs(alterations, { validateOnly }));
  const errors = new Map(outcomes.map(({ resource, error }) => [resource, error]));
  return resources.map(({ resourceType, resourceName }, position) => {
    const one = validated[position];
    const error = one instanceof ApiError ? one : one && errors.get(one.resource);
    return { resourceType, resourceName, ...adminError(error) };
  });
}

function keyOf({ resourceType, resourceName }: NamedResource): string {
  return `${resourceType}:${resourceName}`;
}
