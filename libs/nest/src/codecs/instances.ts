import { type ClassConstructor, TransformationType, type TypeMetadata, plainToInstance } from 'class-transformer';
import { DecodingRules } from './decoding-rules.js';
import { type Fields, isObject } from './fields.js';
import { transformerMetadata } from './transformer-metadata.js';

/** `@Type` converts a value to these, instead of copying its fields. */
const SCALARS: ReadonlySet<unknown> = new Set([String, Number, Boolean, Date, Buffer]);

/**
 * Creates an instance from parsed JSON, and applies class-transformer's decorators as `plainToInstance` does. An object
 * without a `@Type` is passed through unchanged.
 *
 * `plainToInstance` cannot do this job: it takes quadratic time in the number of an object's keys, and it drops or fails
 * on keys such as `constructor` and `valueOf`, also in an object that has no class.
 */
export function toInstance<T>(type: ClassConstructor<T>, json: Fields): T {
  return converted(type, json) as T;
}

function converted(type: Function | undefined, value: unknown): unknown {
  if (!type || type === Object) return value;
  if (Array.isArray(value)) return value.map((item: unknown) => converted(type, item));
  if (SCALARS.has(type)) return plainToInstance(type as ClassConstructor<unknown>, value);
  return isObject(value) ? instanceOf(type, value) : value;
}

function instanceOf(type: Function, fields: Fields): object {
  const metadata = transformerMetadata();
  const rules = DecodingRules.of(type);
  const instance: Record<string, unknown> = Reflect.construct(type, []);
  for (const key of new Set([...Object.keys(fields), ...rules.exposedKeys])) {
    const property = rules.propertyOf(key);
    if (!rules.reads(key) || !isAssignable(instance, property)) continue;
    const nested = metadata.findTypeMetadata(type, property);
    let value = nested === undefined ? fields[key] : nestedValue(nested, instance, fields, key);
    for (const { transformFn } of rules.transformsOf(property))
      value = transformFn({ value, key: property, obj: fields, type: TransformationType.PLAIN_TO_CLASS, options: {} });
    if (instance instanceof Map) instance.set(property, value);
    else instance[property] = value;
  }
  return instance;
}

/** A payload must not replace the prototype, the constructor or a method: validation depends on them. */
function isAssignable(instance: Record<string, unknown>, property: string): boolean {
  if (property === '__proto__' || property === 'constructor') return false;
  const declared = Object.getOwnPropertyDescriptor(instance.constructor.prototype, property);
  return (declared === undefined || declared.set !== undefined) && typeof instance[property] !== 'function';
}

/** The value of a property that has a `@Type`. */
function nestedValue(metadata: TypeMetadata, instance: object, fields: Fields, key: string): unknown {
  const { typeFunction, reflectedType, propertyName } = metadata;
  const value = fields[key];
  const declared: Function | undefined = typeFunction
    ? typeFunction({ newObject: instance, object: fields, property: propertyName })
    : reflectedType;
  if (!Array.isArray(value)) {
    const type = takeSubType(metadata, value) ?? declared;
    if (reflectedType !== Map) return converted(type, value);
    if (!isObject(value)) return value;
    return new Map(Object.entries(value).map(([name, entry]) => [name, converted(type, entry)]));
  }
  const items = collectionOf(reflectedType);
  for (const item of value) {
    const base = metadata.options?.discriminator
      ? typeFunction({ newObject: items, object: item, property: undefined as never })
      : declared;
    const element = converted(takeSubType(metadata, item) ?? base, item);
    if (items instanceof Set) items.add(element);
    else items.push(element);
  }
  return items;
}

/** The class that a value's discriminator selects. The discriminator is removed, unless the options keep it. */
function takeSubType({ options }: TypeMetadata, value: unknown): Function | undefined {
  if (options?.discriminator === undefined || !isObject(value)) return undefined;
  const { property, subTypes } = options.discriminator;
  const tag = value[property];
  if (!options.keepDiscriminatorProperty) Reflect.deleteProperty(value, property);
  return subTypes.find(({ name }) => name === tag)?.value;
}

/** A property may be declared as a `Set`, or as a subclass of `Array`. */
function collectionOf(type: Function | undefined): Set<unknown> | unknown[] {
  const created: object = type ? Reflect.construct(type, []) : [];
  return created instanceof Set || 'push' in created ? (created as Set<unknown> | unknown[]) : [];
}
