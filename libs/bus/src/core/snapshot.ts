import { bytesEqual } from '@trunkline/kernel';
import { TrunklineError } from './errors/error.js';
import type { BusLimits } from './options/limits.js';
import { isBytes, typeName } from './options/input-types.js';

/** What one object contains at one time, and how to create an object of its type with such contents. */
interface Contents {
  readonly parts: readonly unknown[];
  readonly create: (parts: unknown[]) => unknown;
}

/** An object and its saved contents take about 500 bytes of the heap. Sizes count a quarter, to be closer to those of JSON. */
const OBJECT_BYTES = 128;
const PART_BYTES = 4;
/** A message of the largest size rarely has more than one object for this many bytes. */
const ENCODED_OBJECT_BYTES = 8;
const FNV_PRIME = 16_777_619;

type Snapshot<T> = (() => T) & { readonly sizeBytes: number };

/**
 * A snapshot of a payload that cannot be encoded yet. A payload whose copy would take more than twice
 * `maxPendingSendBytes` of the heap is not copied. Its snapshot throws `MISUSE` if the payload has changed.
 */
export function payloadSnapshot<T>(channel: string, payload: T, limits: BusLimits): Snapshot<T> {
  const objectsMax = Math.max(
    limits.maxPendingSendBytes / OBJECT_BYTES / 2,
    limits.maxMessageBytes / ENCODED_OBJECT_BYTES,
  );
  const copy = snapshotUpTo(objectsMax, payload);
  if (copy !== undefined) return copy;
  const checksum = checksumOf(payload);
  const unchanged = (): T => {
    if (checksumOf(payload) === checksum) return payload;
    const detail = 'the payload changed before it was encoded, and has too many objects to copy; await the send first';
    throw new TrunklineError('MISUSE', `${channel}: ${detail}`);
  };
  return Object.assign(unchanged, { sizeBytes: objectsMax * OBJECT_BYTES });
}

/**
 * Remembers the present state of a value, and returns a function that gives the value in that state. Only the objects
 * that have changed since are copies. All others are the originals, because a copy of an instance lacks its private
 * fields. A change of such a field is noticed only if `toJSON` shows it. `sizeBytes` estimates the value's size.
 */
export function snapshot<T>(value: T): Snapshot<T> {
  return snapshotUpTo(Infinity, value)!;
}

function snapshotUpTo<T>(objectsMax: number, value: T): Snapshot<T> | undefined {
  const saved = new Map<unknown, Contents | undefined>([[value, contentsOf(value)]]);
  let sizeBytes = 0;
  for (const [object, contents] of saved) {
    sizeBytes += OBJECT_BYTES + (isBytes(object) || typeof object === 'string' ? object.length : 0);
    for (const part of contents?.parts ?? []) {
      sizeBytes += PART_BYTES + (typeof part === 'string' ? part.length : 0);
      if (typeof part === 'object' && !saved.has(part)) saved.set(part, contentsOf(part));
      if (saved.size > objectsMax) return undefined;
    }
  }
  const restore = (object: unknown, restored: Map<unknown, unknown>): unknown => {
    const contents = typeof object === 'object' ? saved.get(object) : undefined;
    if (contents === undefined) return object;
    if (!restored.has(object)) {
      restored.set(object, object); // A cycle leads back to the original.
      const parts = contents.parts.map((part) => restore(part, restored));
      if (!hasParts(object, parts)) restored.set(object, contents.create(parts));
    }
    return restored.get(object);
  };
  const restoreAll = (): T => {
    try {
      return restore(value, new Map()) as T;
    } catch (reason) {
      if (reason instanceof RangeError) return value; // The value is too deep for the stack, which its codec reports.
      throw reason;
    }
  };
  return Object.assign(restoreAll, { sizeBytes });
}

function checksumOf(value: unknown): number {
  const objects = new Set([value]);
  let sum = 0;
  for (const object of objects) {
    for (const part of isBytes(object) ? object : (contentsOf(object)?.parts ?? [])) {
      const isObject = typeof part === 'object' && part !== null;
      const text = isObject ? `${objects.add(part).size}]` : `${String(part as string | number)},`;
      for (let at = 0; at < text.length; at++) sum = Math.imul(sum ^ text.charCodeAt(at), FNV_PRIME);
    }
  }
  return sum;
}

function hasParts(object: unknown, parts: readonly unknown[]): boolean {
  if (isBytes(object)) return bytesEqual(object, (parts[0] as () => Uint8Array)());
  const present = contentsOf(object)?.parts;
  return present?.length === parts.length && parts.every((part, index) => Object.is(part, present[index]));
}

function contentsOf(value: unknown): Contents | undefined {
  try {
    return typeof value === 'object' && value !== null ? readContents(value) : undefined;
  } catch {
    return undefined; // The object cannot be read or encoded, which the codec reports if it matters.
  }
}

function readContents(object: object): Contents | undefined {
  const type = typeName(object);
  const construct = (argument: unknown): unknown => Reflect.construct(object.constructor, [argument]);
  const withFields = (parts: unknown[]): object =>
    Object.setPrototypeOf(Object.fromEntries(pairsOf(parts)), Reflect.getPrototypeOf(object));
  if (isBytes(object)) {
    const copy: Uint8Array = Uint8Array.prototype.slice.call(object); // The `slice` of a `Buffer` does not copy.
    return { parts: [() => copy], create: () => copy }; // The function keeps `copy` from being saved in turn.
  }
  if (type === 'Date') return { parts: [Number(object)], create: ([atMs]) => construct(atMs) };
  if (typeof Reflect.get(object, 'toJSON') === 'function') {
    // The other fields of an ORM's model lead to its connection and caches, so only those in its JSON are followed.
    const [text, fields] = [JSON.stringify(object), { ...object }];
    const shown: object = Object(JSON.parse(text));
    const toJSON = { value: (): unknown => JSON.parse(text), enumerable: false };
    return {
      parts: [
        text,
        ...Object.entries(fields)
          .filter(([key]) => Object.hasOwn(shown, key))
          .flat(),
      ],
      create: ([, ...parts]) =>
        Object.defineProperty(withFields([...Object.entries(fields).flat(), ...parts]), 'toJSON', toJSON),
    };
  }
  if (Array.isArray(object)) return { parts: [...object], create: (items) => items };
  if (type === 'Set' || ArrayBuffer.isView(object)) return { parts: [...(object as Set<unknown>)], create: construct };
  if (type === 'Map' || type === 'URLSearchParams')
    return { parts: [...(object as Map<unknown, unknown>)].flat(), create: (parts) => construct(pairsOf(parts)) };
  const isData = type === 'Object' && !(Symbol.asyncIterator in object);
  return isData ? { parts: Object.entries(object).flat(), create: withFields } : undefined;
}

function pairsOf(parts: readonly unknown[]): unknown[][] {
  return Array.from({ length: parts.length / 2 }, (_, index) => parts.slice(2 * index, 2 * index + 2));
}
