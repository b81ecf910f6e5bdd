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
  /** The class that it becomes. */
  readonly type: Function;
  /** Whether its properties without a validation decorator are removed. */
  readonly isValidated: boolean;
  /** The rules of its class and of the objects around it, whose transforms can read its fields. */
  readonly readers: readonly DecodingRules[];
  /** Whether the class of the object may be the wrong one, which the receiver can report only if it gets the undeclared fields. */
  readonly isDoubtful?: boolean;
  /** Whether the object is from a stored message. An excluded field that would fail a send is then omitted. */
  readonly isStored?: boolean | undefined;
}

/**
 * Returns a payload without the undeclared and excluded fields that decoding would drop anyway, so that they are not
 * stored. `@Exclude()` may be on `type`, or on the payload's own class, such as an entity. The payload is not modified.
 */
export function withoutDropped(type: Function, payload: unknown, isStored = false): unknown {
  return omitted(payload, { type, isValidated: !isPlainClass(type), readers: [DecodingRules.of(type)], isStored }, []);
}

function omitted(value: unknown, decoding: Decoding, ancestors: readonly object[]): unknown {
  if (!isObject(value) || ArrayBuffer.isView(value) || ancestors.length > DEPTH_MAX) return value;
  if (ancestors.includes(value)) throw new TypeError('the payload has a circular reference');
  const path = [...ancestors, value];
  const json: unknown = typeof value['toJSON'] === 'function' ? value['toJSON']() : value;
  if (Array.isArray(json)) return mapItems(json, (item) => omitted(item, decoding, path));
  if (!isObject(json)) return value;
  let copy: Record<string, unknown> | undefined;
  for (const key of Object.keys(json)) {
    const field = json[key];
    const isSent = field !== undefined && !isOmitted(decoding, value, key, field);
    const sent = isSent ? (isObject(field) ? nested(decoding, json, key, path) : field) : undefined;
    if (!Object.is(sent, field)) (copy ??= { ...json })[key] = sent;
  }
  if (copy !== undefined) checkAccessors(decoding.type, json, copy); // The copy no longer has them.
  return copy ?? value;
}

/** Whether a field of `object` is left out. Throws for an excluded field that can be neither left out nor sent. */
function isOmitted(decoding: Decoding, object: Fields, key: string, field: unknown): boolean {
  const { type, isDoubtful = false, isStored = false } = decoding;
  const metadata = transformerMetadata();
  if (!metadata.hasExclusions && validationsOf(type).has(key)) return false;
  const classes = [type, Reflect.getPrototypeOf(object)?.constructor ?? type];
  if (!classes.some((each) => metadata.isExcluded(each, key))) {
    // A declared field is sent even if it is dropped, so that the receiver reports its loss.
    if (isDoubtful || validationsOf(type).has(key)) return false;
    return !isDeclared({ type, name: DecodingRules.of(type).propertyOf(key) }) && isDropped(decoding, key);
  }
  if (isDropped(decoding, key)) return true;
  const owner = classes.find((each) => metadata.isHidden(each, key));
  const hasNoValue = (field ?? '') === '' || typeof field === 'function' || (key in object && field !== object[key]);
  if (owner === undefined || hasNoValue || isWanted(decoding, key)) return false;
  if (isStored) return true;
  const include = owner === type ? 'give it @Allow() if a @Transform needs it' : '{ ...object } to include it';
  const advice = `send instanceToPlain(object) to omit it, or ${include}`;
  throw new TypeError(`${key} has @Exclude() in ${owner.name}, but would be sent as part of ${type.name}; ${advice}`);
}

/**
 * Whether the contract's class asks for an excluded field. Any other is sent only because a transform may read any
 * field, or because nothing removes the unknown fields of its object.
 */
function isWanted({ type, isValidated, readers }: Decoding, name: string): boolean {
  if (validationsOf(type).has(name) || isDeclared({ type, name })) return true;
  if (readers.some(({ discriminators }) => discriminators.includes(name))) return true;
  return transformerMetadata().isExcluded(type, name) && !isDropped({ type, isValidated, readers: [] }, name);
}

/** Whether a field has no effect on the decoded payload. */
function isDropped({ type, isValidated, readers }: Decoding, key: string): boolean {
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
  const metadata = transformerMetadata();
  const rules = DecodingRules.of(parent.type);
  const property = rules.propertyOf(key);
  const declared = rules.typeOf(property);
  if (declared === undefined) return field;
  const isValidated =
    parent.isValidated && isAlwaysNested(parent.type, property) && rules.transformsOf(property).length === 0;
  const omit = (item: unknown): unknown => {
    const type = metadata.nestedClass(declared, fields, item);
    if (!type || type === Date) return item;
    const isUntagged = declared.options?.discriminator?.subTypes.every(({ value }) => value !== type) === true;
    const [readers, isDoubtful] = [[...parent.readers, DecodingRules.of(type)], isUntagged || isPlainClass(type)];
    const sent = omitted(item, { type, isValidated, readers, isDoubtful, isStored: parent.isStored }, path);
    if (sent === item || parent.isStored === true || declared.reflectedType === type) return sent;
    if (!isEmptiedRecord(type, item, sent, item === field && validatesEach(parent.type, property))) return sent;
    const problem = `its keys would be removed as undeclared fields of ${type.name}`;
    throw new TypeError(`${parent.type.name}.${property}: ${problem}; declare it as Map<string, ${type.name}>`);
  };
  return mapNested(declared, field, omit);
}

/**
 * Whether `item` is a record of objects of the class `type`, whose entries `sent` lacks. class-transformer takes the record
 * itself for such an object. One that merely has undeclared relations has other fields too, or relations of another shape.
 */
function isEmptiedRecord(type: Function, item: unknown, sent: unknown, isCollection: boolean): boolean {
  if (!isObject(item) || !isObject(sent) || Array.isArray(item)) return false;
  const entries = Object.entries(item).filter(([, value]) => value !== undefined && value !== null);
  if (entries.length === 0 || !entries.every(([key, value]) => isObject(value) && sent[key] === undefined))
    return false;
  const hasField = (value: unknown): boolean =>
    isObject(value) && Object.keys(value).some((key) => validationsOf(type).has(key));
  return isCollection || entries.every(([, value]) => hasField(value));
}

function validatesEach(type: Function, property: string): boolean {
  return (validationsOf(type).get(property) ?? []).some((rule) => rule.type === 'nestedValidation' && rule.each);
}

/** Whether a property has `@ValidateNested`, and no `@ValidateIf` that could skip it. */
function isAlwaysNested(type: Function, property: string): boolean {
  const validations = validationsOf(type).get(property) ?? [];
  return (
    validations.some((each) => each.type === 'nestedValidation') &&
    !validations.some((each) => each.type === 'conditionalValidation' && each.name !== 'isOptional')
  );
}
