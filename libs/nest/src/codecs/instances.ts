import {
  type ClassConstructor,
  type ClassTransformOptions,
  TransformationType,
  type TypeMetadata,
  plainToInstance,
} from 'class-transformer';
import { DecodingRules } from './decoding-rules.js';
import { type Fields, isObject } from './fields.js';
import { rejectLoss } from './lost-values.js';
import { validationsOf } from './plain-classes.js';

/** `@Type` converts a value to these, instead of copying its fields. */
const SCALARS: ReadonlySet<unknown> = new Set([String, Number, Boolean, Date, Buffer]);

/** The options that `plainToInstance` passes to a `@Transform`. */
const OPTIONS: ClassTransformOptions = {
  enableCircularCheck: false,
  enableImplicitConversion: false,
  excludeExtraneousValues: false,
  exposeDefaultValues: false,
  exposeUnsetFields: true,
  ignoreDecorators: false,
};

/** An instance in the form `sent` has all the fields of its JSON, and no `@Transform` is applied to them. */
type Form = 'received' | 'sent';

/** How the value of one property is converted. */
interface Conversion {
  readonly form: Form;
  /** Converts a value that has no class. */
  readonly untyped: (value: unknown) => unknown;
}

/**
 * Creates an instance from parsed JSON, and applies class-transformer's decorators as `plainToInstance` does. An object
 * without a `@Type` is passed through unchanged, so the caller must remove the key `__proto__` first.
 *
 * `plainToInstance` cannot do this job: it takes quadratic time in the number of an object's keys, and it drops or fails
 * on keys such as `constructor` and `valueOf`, also in an object that has no class.
 */
export function toInstance<T>(type: ClassConstructor<T>, json: Fields, form: Form = 'received'): T {
  return instanceOf(type, json, form) as T;
}

function converted(type: Function | undefined, value: unknown, conversion: Conversion): unknown {
  if (!type || type === Object) return conversion.untyped(value);
  if (Array.isArray(value)) return value.map((item: unknown) => converted(type, item, conversion));
  if (type === Number && typeof value === 'bigint') return value; // A number would round it.
  if (SCALARS.has(type)) return plainToInstance(type as ClassConstructor<unknown>, value);
  return isObject(value) ? instanceOf(type, value, conversion.form) : value;
}

function instanceOf(type: Function, fields: Fields, form: Form): object {
  const rules = DecodingRules.of(type);
  const instance: Record<string, unknown> = Reflect.construct(type, []);
  // A default does not pass through its property's transform. In an upgraded payload it would.
  if (form === 'sent')
    for (const name of Object.keys(instance)) if (rules.transformsOf(name).length > 0) delete instance[name];
  for (const key of rules.keysOf(fields)) {
    const property = rules.propertyOf(key);
    if (!rules.isAssignable(instance, property)) continue;
    if (form === 'received' && !rules.reads(key)) {
      if (fields[key] !== undefined && !rules.reads(rules.keyOf(property)))
        rejectLoss({ type, name: property }, 'unexposed');
      continue;
    }
    const nested = rules.typeOf(property);
    const untyped = (field: unknown): unknown => (isObject(field) ? untypedValue(type, property, field) : field);
    let value =
      nested === undefined ? untyped(fields[key]) : nestedValue(nested, instance, fields, key, { form, untyped });
    for (const { transformFn } of form === 'sent' ? [] : rules.transformsOf(property))
      value = transformFn({
        value,
        key: property,
        obj: fields,
        type: TransformationType.PLAIN_TO_CLASS,
        options: OPTIONS,
      });
    if (instance instanceof Map) instance.set(property, value);
    else if (Object.hasOwn(instance, property) || !(property in instance)) instance[property] = value;
    else Reflect.set(instance, property, value); // An assignment would throw for an inherited getter.
  }
  return instance;
}

/**
 * A `@Transform` may modify its value, or copy it into an instance with `Object.assign`. There, `constructor` would
 * replace the class by which `@ValidateNested` finds its rules.
 */
function untypedValue(type: Function, property: string, value: Fields): unknown {
  const validations = validationsOf(type).get(property) ?? [];
  if (validations.some((each) => each.type === 'nestedValidation')) return copied(value, ['constructor']);
  return DecodingRules.of(type).transformsOf(property).length > 0 ? copied(value, []) : value;
}

function copied(value: unknown, omittedKeys: readonly string[]): unknown {
  if (Array.isArray(value)) return value.map((item: unknown) => copied(item, omittedKeys));
  if (!isObject(value)) return value;
  const entries = Object.entries(value).filter(([key]) => !omittedKeys.includes(key));
  return Object.fromEntries(entries.map(([key, field]) => [key, copied(field, omittedKeys)]));
}

/** The value of a property that has a `@Type`. */
function nestedValue(
  metadata: TypeMetadata,
  instance: object,
  fields: Fields,
  key: string,
  conversion: Conversion,
): unknown {
  const { typeFunction, reflectedType, propertyName } = metadata;
  const value = fields[key];
  const declared: Function | undefined = typeFunction
    ? typeFunction({ newObject: instance, object: fields, property: propertyName })
    : reflectedType;
  if (!Array.isArray(value)) {
    if (reflectedType !== Map) return convertedItem(metadata, declared, value, conversion);
    const type = takeSubType(metadata, value) ?? declared;
    if (!isObject(value)) return value;
    return new Map(Object.entries(value).map(([name, entry]) => [name, converted(type, entry, conversion)]));
  }
  const items = collectionOf(reflectedType);
  for (const item of value) {
    const base = metadata.options?.discriminator
      ? typeFunction({ newObject: items, object: item, property: undefined as never })
      : declared;
    const element = convertedItem(metadata, base, item, conversion);
    if (items instanceof Set) items.add(element);
    else items.push(element);
  }
  return items;
}

/** Converts a value to the class that its discriminator selects, or else to `base`. */
function convertedItem(
  metadata: TypeMetadata,
  base: Function | undefined,
  value: unknown,
  conversion: Conversion,
): unknown {
  const subType = takeSubType(metadata, value);
  const item = converted(subType ?? base, value, conversion);
  if (subType !== undefined && !metadata.options.keepDiscriminatorProperty) {
    const name = metadata.options.discriminator!.property;
    if ((item as Fields)[name] === undefined) rejectLoss({ type: subType, name }, 'discriminator');
  }
  return item;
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
