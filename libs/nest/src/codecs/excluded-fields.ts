import { setExclusionTest } from '@trunkline/bus/internal';
import { DecodingRules } from './decoding-rules.js';
import { type Fields, isObject } from './fields.js';
import { checkAccessors, isDeclared } from './lost-values.js';
import { mapItems, mapNested } from './nested-items.js';
import { isPlainClass, validationsOf } from './plain-classes.js';
import { transformerMetadata } from './transformer-metadata.js';

// Importing `trunkline` makes `json()` and `schema()` reject excluded fields, whichever entry point they come from.
setExclusionTest((type, field) => transformerMetadata().isHidden(type, field));

/** Objects that are nested deeper are sent as they are. */
const DEPTH_MAX = 256;

/** What the receiver's `dto` does with an object. */
interface Decoding {
  /** The class that it becomes. Undefined if it is dropped with all its fields. */
  readonly type: Function | undefined;
  /** Whether its properties without a validation decorator are removed. */
  readonly isValidated: boolean;
  /** The rules of its class and of the objects around it, whose transforms can read its fields. */
  readonly readers: readonly DecodingRules[];
}

const DROPPED: Decoding = { type: undefined, isValidated: false, readers: [] };

/**
 * Returns a payload without the fields that have `@Exclude()` and that decoding would drop anyway, so that they are not
 * stored. The decorator may be on `type`, or on the payload's own class, such as an entity. The payload is not modified.
 */
export function withoutExcluded(type: Function, payload: unknown): unknown {
  if (!transformerMetadata().hasExclusions) return payload;
  return omitted(payload, { type, isValidated: !isPlainClass(type), readers: [DecodingRules.of(type)] }, []);
}

function omitted(value: unknown, decoding: Decoding, ancestors: readonly object[]): unknown {
  if (!isObject(value) || ArrayBuffer.isView(value) || ancestors.length > DEPTH_MAX) return value;
  if (ancestors.includes(value)) throw new TypeError('the payload has a circular reference');
  const path = [...ancestors, value];
  const json: unknown = typeof value['toJSON'] === 'function' ? value['toJSON']() : value;
  if (Array.isArray(json)) return mapItems(json, (item) => omitted(item, decoding, path));
  if (!isObject(json)) return value;
  const metadata = transformerMetadata();
  const classes = [decoding.type, Reflect.getPrototypeOf(value)?.constructor].filter((each) => each !== undefined);
  const sentValueOf = (key: string, field: unknown): unknown => {
    if (classes.some((type) => metadata.isExcluded(type, key))) {
      if (isDropped(decoding, key)) return undefined;
      if ((field ?? '') !== '' && field === value[key]) checkKnown(decoding, classes.at(-1)!, key);
    }
    if (!isObject(field)) return field;
    return isDropped(decoding, key) ? omitted(field, DROPPED, path) : nested(decoding, json, key, path);
  };
  const entries = Object.entries(json);
  const sent = entries.map(([key, field]) => [key, sentValueOf(key, field)] as const);
  if (sent.every(([, field], index) => Object.is(field, entries[index]![1]))) return value;
  const copy = Object.fromEntries(sent);
  if (decoding.type !== undefined) checkAccessors(decoding.type, json, copy); // The copy no longer has them.
  return copy;
}

/**
 * Throws for an entity's excluded field that the contract's class does not know. Such a field is sent only because
 * nothing removes the unknown fields of its object, or because a transform may read any field.
 */
function checkKnown({ type, isValidated, readers }: Decoding, entity: Function, name: string): void {
  const metadata = transformerMetadata();
  const isStripped = isValidated && !readers.some(({ mayReadAnyField }) => mayReadAnyField);
  if (type === undefined || isStripped || !metadata.isHidden(entity, name)) return;
  if (metadata.isExcluded(type, name) || isDeclared({ type, name })) return;
  const advice = 'send instanceToPlain(object) to omit it, or { ...object } to include it';
  throw new TypeError(`${name} has @Exclude() in ${entity.name}, but would be sent as part of ${type.name}; ${advice}`);
}

/** Whether a field has no effect on the decoded payload. */
function isDropped({ type, isValidated, readers }: Decoding, key: string): boolean {
  if (type === undefined) return true;
  const rules = DecodingRules.of(type);
  const receivedKey = rules.keyOf(key);
  const isRead = ({ mayReadAnyField, discriminators }: DecodingRules): boolean =>
    mayReadAnyField || discriminators.includes(key) || discriminators.includes(receivedKey);
  if (readers.some(isRead)) return false;
  if (!rules.reads(key) && !rules.reads(receivedKey)) return true;
  const property = rules.propertyOf(key);
  // A setter on the prototype may store the value elsewhere.
  return isValidated && !validationsOf(type).has(property) && !(property in type.prototype);
}

/** Follows `@Type` into a field that is delivered. An object without a class is delivered unchanged. */
function nested(parent: Decoding, fields: Fields, key: string, path: readonly object[]): unknown {
  const field = fields[key];
  if (parent.type === undefined) return field;
  const metadata = transformerMetadata();
  const rules = DecodingRules.of(parent.type);
  const property = rules.propertyOf(key);
  const declared = metadata.findTypeMetadata(parent.type, property);
  if (declared === undefined) return field;
  const isValidated =
    parent.isValidated && isAlwaysNested(parent.type, property) && rules.transformsOf(property).length === 0;
  const omit = (item: unknown): unknown => {
    const type = metadata.nestedClass(declared, fields, item);
    if (!type) return item;
    return omitted(item, { type, isValidated, readers: [...parent.readers, DecodingRules.of(type)] }, path);
  };
  return mapNested(declared, field, omit);
}

/** Whether a property has `@ValidateNested`, and no `@ValidateIf` that could skip it. */
function isAlwaysNested(type: Function, property: string): boolean {
  const validations = validationsOf(type).get(property) ?? [];
  return (
    validations.some((each) => each.type === 'nestedValidation') &&
    !validations.some((each) => each.type === 'conditionalValidation' && each.name !== 'isOptional')
  );
}
