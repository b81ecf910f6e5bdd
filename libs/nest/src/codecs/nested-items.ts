import type { TypeMetadata } from 'class-transformer';
import { isObject } from './fields.js';

/**
 * Maps the objects in a field that has a `@Type`, and returns the field itself if nothing changes. The result has the
 * form that decoding reads: a `Map` is an object, a `Set` is an array, and an instance of a subtype has its discriminator.
 */
export function mapNested(metadata: TypeMetadata, field: unknown, map: (item: unknown) => unknown): unknown {
  const { reflectedType } = metadata;
  const mapItem = (item: unknown): unknown => map(withDiscriminator(metadata, item));
  if (Array.isArray(field)) return mapItems(field, mapItem);
  if (!isObject(field)) return field;
  if (typeof field['toJSON'] === 'function') return reflectedType === Map ? field : map(field);
  if (reflectedType === Set && field instanceof Set) return Array.from(field, mapItem);
  if (reflectedType !== Map) return mapItem(field);
  const entries: [unknown, unknown][] = field instanceof Map ? [...field] : Object.entries(field);
  // Such keys would all become the same string.
  if (entries.some(([key]) => isObject(key))) return field;
  return Object.fromEntries(entries.map(([key, item]) => [key, map(item)]));
}

/** Returns the same array if no item changes. */
export function mapItems(items: readonly unknown[], map: (item: unknown) => unknown): readonly unknown[] {
  const mapped = items.map(map);
  return mapped.every((item, index) => Object.is(item, items[index])) ? items : mapped;
}

/** `plainToInstance`, and so a `ValidationPipe`, removes the discriminator from the instances that it creates. */
function withDiscriminator({ options }: TypeMetadata, item: unknown): unknown {
  if (options?.discriminator === undefined || !isObject(item) || 'toJSON' in item) return item;
  const { property, subTypes } = options.discriminator;
  if (Object.hasOwn(item, property) && item[property] !== undefined) return item;
  const prototype = Reflect.getPrototypeOf(item);
  for (let each = prototype; each !== null && each !== Object.prototype; each = Reflect.getPrototypeOf(each)) {
    const subType = subTypes.find(({ value }) => value?.prototype === each);
    if (subType !== undefined) return Object.setPrototypeOf({ ...item, [property]: subType.name }, prototype);
  }
  return item;
}
