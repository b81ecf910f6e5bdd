import { stringHash } from '@trunkline/kernel';
import type { QuotaEntity } from '@trunkline/broker-metadata';

// Kafka lists entities, their parts and their values in the iteration order of Java's HashMap. The protocol promises
// no order, but tools print the lists as they are and some clients index them, so our responses follow it.

const DEFAULT_CAPACITY = 16;
const LOAD_FACTOR = 0.75;

export function orderedEntries<Entry extends { readonly entity: QuotaEntity }>(entries: readonly Entry[]): Entry[] {
  return hashOrder(entries, ({ entity }) => entityHash(entity), DEFAULT_CAPACITY).map((entry) => ({
    ...entry,
    entity: hashOrder(entry.entity, ({ entityType }) => stringHash(entityType), entry.entity.length),
  }));
}

export function orderedValues(values: ReadonlyMap<string, number>): { key: string; value: number }[] {
  const list = Array.from(values, ([key, value]) => ({ key, value }));
  return hashOrder(list, ({ key }) => stringHash(key), list.length);
}

function hashOrder<T>(items: readonly T[], hashOf: (item: T) => number, initialCapacity: number): T[] {
  let capacity = 1;
  while (capacity < initialCapacity || items.length > capacity * LOAD_FACTOR) capacity *= 2;
  const placed = items.map((item) => {
    const hash = hashOf(item);
    return { item, bucket: (hash ^ (hash >>> 16)) & (capacity - 1) };
  });
  return placed.toSorted((left, right) => left.bucket - right.bucket).map(({ item }) => item);
}

function entityHash(entity: QuotaEntity): number {
  return entity.reduce(
    (sum, part) => (sum + (stringHash(part.entityType) ^ stringHash(part.entityName ?? ''))) | 0,
    31,
  );
}
