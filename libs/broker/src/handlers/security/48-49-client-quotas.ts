import { ApiError, printable } from '@trunkline/kernel';
import { type QuotaEntity, type MetadataManager } from '@trunkline/broker-metadata';
import { AlterClientQuotas, DescribeClientQuotas, type DescribeClientQuotasRequest } from '@trunkline/kafka-protocol';
import { orderedEntries, orderedValues } from '../../quotas/kafka-order.js';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { CHANGED_MAX, requireAtMost } from '../admin/request-size.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

const MATCH_TYPES = { exact: 0, default: 1, any: 2 } as const;
const ENTITY_TYPES: ReadonlySet<string> = new Set(['user', 'client-id', 'ip']);

type Component = DescribeClientQuotasRequest['components'][number];

/**
 * DescribeClientQuotas (48), v0 and v1: the quotas of the entities that match every component of a filter. With
 * `strict`, an entity must have no other component.
 */
export const describeClientQuotas = handler<typeof DescribeClientQuotas, Dependencies>({
  api: DescribeClientQuotas,
  handle({ components: filter, strict }, { metadata }) {
    validateFilter(filter);
    const entries = [...(metadata.image.clientQuotas?.values() ?? [])]
      .filter(({ entity }) => (!strict || entity.length === filter.length) && filter.every((one) => has(entity, one)))
      .map(({ entity, values }) => ({ entity, values: orderedValues(values) }));
    return { throttleTimeMs: 0, errorCode: 0, errorMessage: '', entries: orderedEntries(entries) };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error), entries: null }),
});

/** AlterClientQuotas (49), v0 and v1: sets and removes the quotas of each entity independently. */
export const alterClientQuotas = handler<typeof AlterClientQuotas, Dependencies>({
  api: AlterClientQuotas,
  async handle({ entries, validateOnly }, components) {
    requireAtMost(entries.length, CHANGED_MAX);
    const errors = await components.metadata.submit((controller) => controller.quotas.alter(entries, validateOnly));
    // An entity that is listed again has one result, which is the error of its repetition.
    const results = new Map(
      entries.map(({ entity }, at) => [identityOf(entity), { ...adminError(errors[at]), entity }]),
    );
    return { throttleTimeMs: 0, entries: orderedEntries([...results.values()]) };
  },
  failed: ({ entries }, error) => ({
    throttleTimeMs: 0,
    entries: entries.map(({ entity }) => ({ ...adminError(error), entity })),
  }),
});

function identityOf(entity: QuotaEntity): string {
  return entity
    .map(({ entityType, entityName }) => JSON.stringify([entityType, entityName]))
    .toSorted()
    .join();
}

function has(entity: QuotaEntity, { entityType, matchType, match }: Component): boolean {
  const part = entity.find((one) => one.entityType === entityType);
  return part !== undefined && (matchType === MATCH_TYPES.any || part.entityName === match);
}

function validateFilter(filter: readonly Component[]): void {
  const types = new Set<string>();
  for (const { entityType, matchType, match } of filter) {
    if (!ENTITY_TYPES.has(entityType)) {
      const code = entityType === '' ? 'INVALID_REQUEST' : 'UNSUPPORTED_VERSION';
      throw new ApiError(code, `Unknown entity type "${printable(entityType, 100)}"; expected user, client-id or ip`);
    }
    if (types.has(entityType)) throw new ApiError('INVALID_REQUEST', `The filter has ${entityType} more than once`);
    types.add(entityType);
    if (matchType < MATCH_TYPES.exact || matchType > MATCH_TYPES.any) {
      throw new ApiError('INVALID_REQUEST', `Unknown match type ${matchType}; expected 0 to 2`);
    }
    if ((matchType === MATCH_TYPES.exact) === (match === null)) {
      throw new ApiError('INVALID_REQUEST', 'An exact match needs a name, and other match types must have none');
    }
  }
  if (types.has('ip') && types.size > 1)
    throw new ApiError('INVALID_REQUEST', 'A filter cannot combine an ip with a user or a client id');
}
