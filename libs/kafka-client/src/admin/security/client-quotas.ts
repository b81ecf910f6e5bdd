import { AlterClientQuotas, DescribeClientQuotas } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { CallOptions, ChangeOptions } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import { noValue } from '../core/numbers.js';
import type { KeyKind, Outcomes } from '../core/outcome.js';
import { execute, executeOne } from '../core/execute.js';
import { toAnyBroker, toController } from '../core/routes.js';

/** The subject of a quota: a name per entity type (`user`, `client-id`, `ip`). null is the type's default entity. */
export type QuotaEntity = Readonly<Record<string, string | null>>;

/** Per entity type: a name, null for the default entity, or `any` for every entity of that type. */
export type QuotaFilter = Readonly<Record<string, string | null | { readonly any: true }>>;

export interface ClientQuota {
  readonly entity: QuotaEntity;
  /** `producer_byte_rate`, `consumer_byte_rate`, `request_percentage`, `controller_mutation_rate`, `connection_creation_rate`. */
  readonly values: ReadonlyMap<string, number>;
}

export interface QuotaChange {
  readonly entity: QuotaEntity;
  readonly set?: Readonly<Record<string, number>>;
  readonly remove?: readonly string[];
}

export interface DescribeQuotasOptions extends CallOptions {
  /** Matches only entities that have no types other than the filter's. Default: false. */
  readonly strict?: boolean;
}

const ENTITY: KeyKind<QuotaEntity> = {
  id: (entity) => JSON.stringify(sorted(entity)),
  text: (entity) =>
    `quota of ${sorted(entity)
      .map(([type, name]) => `${type} ${name ?? '(default)'}`)
      .join(', ')}`,
};

const MATCH = { exact: 0, default: 1, any: 2 };

/** Manages quotas of users, clients and IP addresses (KIP-546). */
export class AdminClientQuotas {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Returns the quotas whose entities match every part of the filter, or all quotas without a filter. */
  async describe(filter: QuotaFilter = {}, options: DescribeQuotasOptions = {}): Promise<readonly ClientQuota[]> {
    const call = new AdminCall(this.#scope, options);
    const components = Object.entries(filter).map(([entityType, wanted]) => {
      if (wanted === null) return { entityType, matchType: MATCH.default, match: null };
      if (typeof wanted === 'string') return { entityType, matchType: MATCH.exact, match: wanted };
      return { entityType, matchType: MATCH.any, match: null };
    });
    return executeOne(call, 'client quotas', toAnyBroker, async (target) => {
      const { body } = await call.request(target, DescribeClientQuotas, {
        components,
        strict: options.strict ?? false,
      });
      KafkaError.check(body.errorCode, 'client quotas', body.errorMessage);
      return (body.entries ?? []).map(({ entity, values }) => ({
        entity: entityOf(entity),
        values: new Map(values.map(({ key, value }) => [key, value])),
      }));
    });
  }

  /** Sets and removes quotas. The changes of one entity are applied atomically. */
  async alter(changes: readonly QuotaChange[], options: ChangeOptions = {}): Promise<Outcomes<QuotaEntity, void>> {
    const call = new AdminCall(this.#scope, options);
    const opsOf = new Map(changes.map((change) => [ENTITY.id(change.entity), operations(change)]));
    return execute<QuotaEntity, void>(call, {
      kind: ENTITY,
      keys: changes.map(({ entity }) => entity),
      route: toController(call),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, AlterClientQuotas, {
          entries: keys.map((entity) => ({
            entity: Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName })),
            ops: opsOf.get(ENTITY.id(entity)) ?? [],
          })),
          validateOnly: options.validateOnly ?? false,
        });
        tracker.throttled(body.throttleTimeMs);
        for (const { entity, errorCode, errorMessage } of body.entries) {
          tracker.complete(entityOf(entity), errorCode, errorMessage, noValue);
        }
      },
    });
  }
}

function sorted(entity: QuotaEntity): [string, string | null][] {
  return Object.entries(entity).toSorted(([left], [right]) => (left < right ? -1 : 1));
}

/** `Object.fromEntries` creates own properties, so an entity type named `__proto__` is harmless. */
function entityOf(parts: readonly { readonly entityType: string; readonly entityName: string | null }[]): QuotaEntity {
  return Object.fromEntries(parts.map(({ entityType, entityName }) => [entityType, entityName]));
}

function operations({ set = {}, remove = [] }: QuotaChange): { key: string; value: number; remove: boolean }[] {
  return [
    ...Object.entries(set).map(([key, value]) => ({ key, value, remove: false })),
    ...remove.map((key) => ({ key, value: 0, remove: true })),
  ];
}
