import { ApiError, type Decision, type ReplicatedState, printable } from '@trunkline/kernel';
import { asRejection } from '../controller/topics/topic-control.js';
import type { MetadataRecord } from '../records.js';
import {
  CONNECTION_RATE,
  type ClientQuota,
  type ClientQuotaRecord,
  QUOTA_KEYS,
  type QuotaEntity,
  changedQuota,
  keyOfEntity,
} from './client-quota.js';
import { canonicalIp } from './ip-address.js';

const ENTITIES_MAX = 10_000;
const NAME_LENGTH_MAX = 512;
const CONNECTION_RATE_MAX = 2 ** 31 - 1;

/** Changes to the quotas of one entity. */
export interface QuotaAlteration {
  readonly entity: QuotaEntity;
  readonly ops: readonly { readonly key: string; readonly value: number; readonly remove: boolean }[];
}

/** Decides changes to client quotas. */
export class QuotaControl implements ReplicatedState<MetadataRecord> {
  readonly #byEntity = new Map<string, ClientQuota>();

  replay(record: MetadataRecord): void {
    if (record.kind !== 'client-quota') return;
    const key = keyOfEntity(record.entity);
    const quota = changedQuota(this.#byEntity.get(key), record);
    if (quota === undefined) this.#byEntity.delete(key);
    else this.#byEntity.set(key, quota);
  }

  /** Alters entities independently, and returns the error of each. The changes of one entity are atomic. */
  alter(
    alterations: readonly QuotaAlteration[],
    validateOnly: boolean,
  ): Decision<MetadataRecord, readonly (ApiError | undefined)[]> {
    const records: ClientQuotaRecord[] = [];
    const seen = new Set<string>();
    let entities = this.#byEntity.size;
    const response = alterations.map(({ entity, ops }) => {
      try {
        validateEntity(entity);
        validateOps(ops, entity[0]?.entityType === 'ip');
        const entityKey = keyOfEntity(entity);
        if (seen.has(entityKey)) throw invalid('The entity is listed more than once');
        seen.add(entityKey);
        const before = this.#byEntity.get(entityKey)?.values;
        const changes = ops.filter(({ key, value, remove }) => before?.get(key) !== (remove ? undefined : value));
        if (before === undefined && changes.length > 0 && ++entities > ENTITIES_MAX) {
          throw new ApiError('POLICY_VIOLATION', `${ENTITIES_MAX} entities already have quotas; use default quotas`);
        }
        for (const { key, value, remove } of changes)
          records.push({ kind: 'client-quota', entity, key, value, remove });
        return undefined;
      } catch (reason) {
        return asRejection(reason);
      }
    });
    return { records: validateOnly ? [] : records, response };
  }
}

function validateEntity(entity: QuotaEntity): void {
  if (entity.length === 0) throw invalid('The entity must name a user, a client id, both, or an ip');
  for (const { entityType, entityName } of entity) {
    if (entityType === 'ip') {
      if (entity.length > 1) throw invalid('An ip cannot be combined with a user or a client id');
      if (entityName !== null && canonicalIp(entityName) === undefined)
        throw invalid(`${printable(entityName, 100)} is not an IP address; host names are not resolved`);
    } else if (entityType !== 'user' && entityType !== 'client-id') {
      throw invalid(`Unknown entity type ${printable(entityType, 100)}; expected user, client-id or ip`);
    }
    if (entityName !== null && (entityName === '' || entityName.length > NAME_LENGTH_MAX)) {
      throw invalid(`The name of a ${entityType} must have 1 to ${NAME_LENGTH_MAX} characters`);
    }
  }
  if (new Set(entity.map(({ entityType }) => entityType)).size < entity.length) {
    throw invalid('The entity has a type more than once');
  }
}

function validateOps(ops: QuotaAlteration['ops'], isIp: boolean): void {
  const keys = QUOTA_KEYS.filter((key) => (key === CONNECTION_RATE) === isIp);
  for (const { key, value, remove } of ops) {
    if (!keys.some((known) => known === key)) {
      throw invalid(`Unknown quota ${printable(key, 100)}; expected one of ${keys.join(', ')}`);
    }
    if (remove) continue;
    if (!Number.isFinite(value) || value <= 0) throw invalid(`${key} must be a positive number, got ${value}`);
    if (isIp && value > CONNECTION_RATE_MAX) throw invalid(`${key} must be at most ${CONNECTION_RATE_MAX}`);
    if ((isIp || key.endsWith('_byte_rate')) && !Number.isInteger(value))
      throw invalid(`${key} must be an integer, got ${value}`);
  }
  if (new Set(ops.map(({ key }) => key)).size < ops.length) throw invalid('A quota is listed more than once');
}

function invalid(message: string): ApiError {
  return new ApiError('INVALID_REQUEST', message);
}
