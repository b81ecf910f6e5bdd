import { Logger } from '@nestjs/common';
import { DecodingRules } from './decoding-rules.js';
import { type Fields, descriptorOf, isObject, orUndefined } from './fields.js';
import { isPlainClass, validationsOf } from './plain-classes.js';
import { transformerMetadata } from './transformer-metadata.js';

const REASONS = {
  undecorated: 'it has no class-validator decorator. Add one, such as @Allow(), or add @Exclude()',
  untyped:
    'it has @ValidateNested, but no class with decorators. Add @Type with such a class, and check that only one copy of class-transformer is installed',
  untagged: 'no discriminator selected its subtype. Send the discriminator, or an instance of the subtype',
  discriminator: 'it is a discriminator. Set keepDiscriminatorProperty in the @Type that names it',
  unexposed: 'its @Expose has groups or toPlainOnly. Remove that option, or add @Exclude()',
  collection: 'JSON cannot hold it. Add @Type, and declare it as an array, a Set, or a Map with string keys',
  accessor: 'JSON leaves out the accessors of an instance. Send a plain object, or add toJSON()',
} as const;

interface Property {
  readonly type: Function;
  readonly name: string;
}

/** An object that has no class at the receiver, and the property that holds it. */
export interface FreeFormValue extends Property {
  readonly value: Fields;
}

const warned = new WeakMap<Function, Set<string>>();
const ownKeys = new WeakMap<Function, ReadonlySet<string>>();

/** Logs once for each property, and only if its class declares it without `@Exclude()`. Returns whether it does. */
export function warnOfLoss({ type, name }: Property, reason: keyof typeof REASONS): boolean {
  const names = warned.get(type) ?? new Set<string>();
  if (names.has(name)) return true;
  const isDeclared = validationsOf(type).has(name) || ownKeysOf(type).has(name);
  if (!isDeclared || transformerMetadata().isExcluded(type, name)) return false;
  warned.set(type, names.add(name));
  new Logger('Trunkline').warn(`dto() drops data of ${type.name}.${name}, because ${REASONS[reason]}`);
  return true;
}

/** Call this before validation, and the result after it, which warns of the declared values that it has removed. */
export function watchWhitelist(payload: object): () => void {
  const candidates: { fields: Fields; property: Property; parent: Property | undefined }[] = [];
  const parents = new Map<unknown, Property | undefined>([[payload, undefined]]);
  for (const [fields, parent] of parents) {
    if (Array.isArray(fields) || fields instanceof Set || fields instanceof Map) {
      for (const item of fields.values()) parents.set(item, parent);
    } else if (isObject(fields) && typeof fields.constructor === 'function') {
      const type = fields.constructor;
      const declared = validationsOf(type);
      for (const name of Object.keys(fields)) {
        if (fields[name] === undefined) continue;
        const validations = declared.get(name);
        if (validations === undefined) candidates.push({ fields, property: { type, name }, parent });
        else if (isObject(fields[name]) && validations.some((each) => each.type === 'nestedValidation'))
          parents.set(fields[name], { type, name });
      }
    }
  }
  return () => {
    for (const { fields, property, parent } of candidates)
      if (!Object.hasOwn(fields, property.name)) warnOfRemoval(property, parent);
  };
}

function warnOfRemoval({ type, name }: Property, parent: Property | undefined): void {
  const metadata = transformerMetadata();
  if (warnOfLoss({ type, name }, 'undecorated') || parent === undefined || metadata.isExcluded(type, name)) return;
  const discriminator = metadata.findTypeMetadata(parent.type, parent.name)?.options?.discriminator;
  if (discriminator === undefined) {
    if (isPlainClass(type) && ownKeysOf(type).size === 0) warnOfLoss(parent, 'untyped');
    return;
  }
  const subTypes = discriminator.subTypes.map(({ value }): Function => value).filter(Boolean);
  if (!subTypes.includes(type) && subTypes.some((each) => validationsOf(each).has(name) || ownKeysOf(each).has(name)))
    warnOfLoss(parent, 'untagged');
}

/** Whether `JSON.stringify` empties a value or one of its items. */
export function isEmptiedByJson(value: unknown): boolean {
  if (!isObject(value) || 'toJSON' in value) return false;
  return Array.isArray(value) ? value.some(hasHiddenEntries) : hasHiddenEntries(value);
}

/** Warns of a `Map` or `Set` at any depth. The values have been encoded as `json`, so they have no cycle. */
export function warnOfInnerCollections(values: readonly FreeFormValue[], json: Uint8Array): void {
  // The search can cost more than encoding, and an emptied collection leaves these two characters.
  if (values.length === 0 || !Buffer.from(json.buffer, json.byteOffset, json.byteLength).includes('{}')) return;
  for (const property of values)
    if (orUndefined(() => hasInnerCollection(property.value))) warnOfLoss(property, 'collection');
}

function hasInnerCollection(value: Fields): boolean {
  const objects = [value];
  for (const object of objects) {
    if (typeof object['toJSON'] === 'function') continue;
    if (hasHiddenEntries(object)) return true;
    for (const part of Array.isArray(object) ? object : Object.values(object)) if (isObject(part)) objects.push(part);
  }
  return false;
}

function hasHiddenEntries(value: unknown): boolean {
  if (!isObject(value)) return false;
  // A pipe with `enableImplicitConversion` turns each object in an array without a @Type into an array with named keys.
  if (Array.isArray(value)) return value.length === 0 && Object.keys(value).length > 0;
  return (value instanceof Map || value instanceof Set) && value.size > 0 && !('toJSON' in value);
}

/** Warns of each validated property that the payload has only as a getter of its class, which JSON leaves out. */
export function warnOfAccessors(type: Function, fields: Fields, sent: Fields = fields): void {
  if (Reflect.getPrototypeOf(fields) === Object.prototype) return;
  for (const name of validationsOf(type).keys()) {
    if (Object.hasOwn(fields, name) || descriptorOf(fields, name)?.get === undefined) continue;
    if (isAccessorLost({ type, name }, fields, sent)) warnOfLoss({ type, name }, 'accessor');
  }
}

function isAccessorLost({ type, name }: Property, fields: Fields, sent: Fields): boolean {
  if (Object.hasOwn(fields, DecodingRules.of(type).keyOf(name))) return false;
  const declared = descriptorOf(type.prototype, name);
  // The getter of another class is not called: that of an entity may query its database.
  if (declared === undefined)
    return !transformerMetadata().isExcluded(Reflect.getPrototypeOf(fields)!.constructor, name);
  if (declared.set === undefined) return false; // The receiver computes it.
  const value = orUndefined(() => fields[name]);
  return value !== undefined && !Object.values(sent).includes(value);
}

function ownKeysOf(type: Function): ReadonlySet<string> {
  let keys = ownKeys.get(type);
  if (keys === undefined)
    ownKeys.set(type, (keys = new Set(orUndefined(() => Object.keys(Reflect.construct(type, []))))));
  return keys;
}
