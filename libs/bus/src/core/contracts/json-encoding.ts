import { forgettingResult, utf8WithHeadroom } from '@trunkline/kernel';
import { TrunklineError } from '../errors/error.js';
import { typeName } from '../options/input-types.js';
import { stringifyExactly } from './large-integers.js';

type Fields = Readonly<Record<string, unknown>>;

/** Whether the instances of a class must not show a field, because it has class-transformer's `@Exclude()`. */
type ExclusionTest = (type: Function, field: string) => boolean;

/** The key of the process's {@link ExclusionTest}. It is global, because a package of contracts may bring its own copy of Trunkline. */
const EXCLUSION_TEST = Symbol.for('trunkline.exclusionTest');

/** The built-in types whose contents `JSON.stringify` leaves out. */
const OPAQUE_TYPE =
  /^((Weak)?(Map|Set)|Error|DOMException|RegExp|Blob|File|Headers|FormData|URLSearchParams)$|Promise|Iterator|Generator/;

const FOR_BYTES = 'convert it to a base64 string, or use a contract with bytes()';

/** Lets the JSON codecs see `@Exclude()`. This library does not depend on class-transformer, so the Nest library calls it. */
export function setExclusionTest(test: ExclusionTest): void {
  Reflect.set(globalThis, EXCLUSION_TEST, test);
}

/** Encodes a value as JSON, and throws if that changes a part of it or shows an excluded field. */
export function toJson(value: unknown): Uint8Array {
  const bytes = toUncheckedJson(value);
  checkJson(value, 'payload');
  return bytes;
}

/** Encodes whatever `JSON.stringify` makes of a value, and the large integers that decoding creates. */
export function toUncheckedJson(value: unknown): Uint8Array {
  const encoded = stringifyExactly(value, 'payload');
  if (encoded === undefined)
    throw new TrunklineError('ENCODE_FAILED', `a value of type ${typeof value} cannot be encoded as JSON`);
  return utf8WithHeadroom(encoded);
}

forgettingResult(toJson);
forgettingResult(toUncheckedJson);

/**
 * Throws a `TypeError` with the path, which starts at `name`, of the first part of a value that JSON changes or must not
 * show. The value must have passed `JSON.stringify`, which rejects cycles. A replacer would make that call much slower.
 */
export function checkJson(value: unknown, name: string, { onlyExcluded = false } = {}): void {
  let problem: string | undefined;
  try {
    problem = problemOf(value, onlyExcluded);
  } catch {
    // A getter that can be read only once must not fail a value that has been encoded.
  }
  if (problem !== undefined) throw new TypeError(name + problem);
}

/** Returns the end of the error message: the path from this value to the problem, and its description. */
function problemOf(value: unknown, onlyExcluded: boolean, callsToJson = true): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) || onlyExcluded ? undefined : cannotHold(String(value));
  if (typeof value !== 'object' || value === null) return undefined;
  const isPlain = value.constructor === Object || value.constructor === Array; // Faster than reading the prototype.
  const type = isPlain ? undefined : Reflect.getPrototypeOf(value)?.constructor;
  const toJSON = callsToJson ? (value as Fields)['toJSON'] : undefined;
  if (type !== undefined) {
    const kind = typeName(value);
    if (kind === 'Date')
      return Number.isNaN(Number(value)) && !onlyExcluded ? cannotHold('an invalid Date') : undefined;
    const isBinary = ArrayBuffer.isView(value) || kind.endsWith('ArrayBuffer');
    if (isBinary || (toJSON === undefined && kind !== 'Object' && OPAQUE_TYPE.test(kind)))
      return onlyExcluded ? undefined : cannotHold(`of type ${type.name || kind}`, isBinary ? FOR_BYTES : undefined);
    if (toJSON === undefined && !onlyExcluded && hasOnlyPrivateState(value))
      return ` is of type ${type.name}, which has no public fields and would arrive as {}; send a plain object, or add toJSON()`;
  }
  const shown: unknown = typeof toJSON === 'function' ? toJSON.call(value, '') : value;
  if (Array.isArray(shown)) return problemOfItems(shown, onlyExcluded);
  const excluded = type && excludedField(type, value as Fields, shown);
  if (excluded !== undefined) {
    const advice = 'send instanceToPlain(object) to omit it, or { ...object } to include it';
    return `.${excluded} has @Exclude() in ${type!.name}, but would be sent; ${advice}`;
  }
  return shown === value ? problemOfFields(value as Fields, onlyExcluded) : problemOf(shown, onlyExcluded, false);
}

function problemOfItems(items: readonly unknown[], onlyExcluded: boolean): string | undefined {
  for (let index = 0; index < items.length; index++) {
    const problem = problemOf(items[index], onlyExcluded);
    if (problem !== undefined) return `[${index}]${problem}`;
  }
  return undefined;
}

function problemOfFields(fields: Fields, onlyExcluded: boolean): string | undefined {
  // V8 optimizes this form of the loop, and of the check for own keys.
  for (const key in fields) {
    if (!Object.prototype.hasOwnProperty.call(fields, key)) continue;
    const field = fields[key];
    const problem = typeof field === 'string' ? undefined : problemOf(field, onlyExcluded);
    if (problem !== undefined) return `.${key}${problem}`;
  }
  return undefined;
}

/** `shown` is the instance or the result of its `toJSON`. A field that is cleared, or masked by that method, does not count. */
function excludedField(type: Function, instance: Fields, shown: unknown): string | undefined {
  const isExcluded: ExclusionTest | undefined = Reflect.get(globalThis, EXCLUSION_TEST);
  if (isExcluded === undefined || typeof shown !== 'object' || shown === null) return undefined;
  return Object.keys(shown).find((key) => {
    const field = isExcluded(type, key) ? ((shown as Fields)[key] ?? '') : '';
    return field !== '' && typeof field !== 'function' && (typeof field === 'object' || field === instance[key]);
  });
}

/**
 * Whether an instance has no fields for JSON, but has data: a class uses a `#private` member, or a getter returns a
 * value that it does not return for a blank object of the class.
 */
function hasOnlyPrivateState(instance: object): boolean {
  if (Array.isArray(instance) || Object.keys(instance).length > 0) return false;
  const prototypes: object[] = [];
  for (let each = Reflect.getPrototypeOf(instance); each !== null; each = Reflect.getPrototypeOf(each))
    prototypes.push(each);
  const blank: object = Object.create(prototypes[0]!);
  const hasValue = (object: object, name: string): boolean => {
    try {
      return Reflect.get(object, name) !== undefined;
    } catch {
      return false;
    }
  };
  return prototypes.some(
    (each) =>
      String(each.constructor).includes('this.#') ||
      Object.getOwnPropertyNames(each).some((name) => !hasValue(blank, name) && hasValue(instance, name)),
  );
}

function cannotHold(description: string, advice = 'convert it to an array, a plain object, a string or null'): string {
  return ` is ${description}, which JSON cannot hold; ${advice}`;
}
