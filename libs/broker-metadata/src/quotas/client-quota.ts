import { PersistentMap } from '../image/persistent-map.js';

/** The only quota of an IP address (KIP-612). */
export const CONNECTION_RATE = 'connection_creation_rate';

/** The quotas that can be set for a user or a client id, and for an IP address. */
export const QUOTA_KEYS = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
  'controller_mutation_rate',
  CONNECTION_RATE,
] as const;
export type QuotaKey = (typeof QUOTA_KEYS)[number];

/** The clients that a quota applies to, by `user`, `client-id`, both, or `ip`. A null name is the type's default. */
export type QuotaEntity = readonly { readonly entityType: string; readonly entityName: string | null }[];

/** Sets or removes one quota of one entity. */
export interface ClientQuotaRecord {
  readonly kind: 'client-quota';
  readonly entity: QuotaEntity;
  readonly key: string;
  readonly value: number;
  readonly remove: boolean;
}

/** The quotas of one entity. */
export interface ClientQuota {
  readonly entity: QuotaEntity;
  readonly values: ReadonlyMap<string, number>;
}

/** The quotas of all entities, by {@link quotaEntityKey}. */
export type ClientQuotasImage = PersistentMap<ClientQuota>;

/** Identifies an entity. Null is the default user or client id, and undefined means that the entity has none. */
export function quotaEntityKey(user: string | null | undefined, clientId: string | null | undefined): string {
  return keyPart(user) + keyPart(clientId);
}

function keyPart(name: string | null | undefined): string {
  return name === undefined ? '-' : name === null ? '*' : `${name.length}:${name}`;
}

export function keyOfEntity(entity: QuotaEntity): string {
  const nameOf = (type: string): string | null | undefined =>
    entity.find(({ entityType }) => entityType === type)?.entityName;
  if (nameOf('ip') !== undefined) return `ip ${keyPart(nameOf('ip'))}`;
  return quotaEntityKey(nameOf('user'), nameOf('client-id'));
}

/** The quotas of an entity after a record, or undefined if it has none left. */
export function changedQuota(before: ClientQuota | undefined, record: ClientQuotaRecord): ClientQuota | undefined {
  const values = new Map(before?.values);
  if (record.remove) values.delete(record.key);
  else values.set(record.key, record.value);
  return values.size === 0 ? undefined : { entity: record.entity, values };
}

/** Returns the image after these records, or undefined if no quota is left. */
export function applyQuotas(
  before: ClientQuotasImage | undefined,
  records: readonly ClientQuotaRecord[],
): ClientQuotasImage | undefined {
  if (records.length === 0) return before;
  const changes = new Map<string, ClientQuota | undefined>();
  for (const record of records) {
    const key = keyOfEntity(record.entity);
    changes.set(key, changedQuota(changes.has(key) ? changes.get(key) : before?.get(key), record));
  }
  const after = (before ?? PersistentMap.empty<ClientQuota>()).changed(changes);
  return after.size === 0 ? undefined : after;
}
