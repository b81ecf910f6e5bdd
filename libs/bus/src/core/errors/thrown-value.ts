/** JavaScript can throw any value. The functions here read one without ever throwing themselves. */

const DEPTH_MAX = 2;
const ENTRIES_MAX = 10;
const STRING_LENGTH_MAX = 200;

/** The value itself, or a substitute if `instanceof` throws for it or it would be taken for "no error". */
export function caught(thrown: unknown): unknown {
  if (thrown === undefined) return 'undefined was thrown';
  try {
    void (thrown instanceof Error);
    return thrown;
  } catch {
    return 'a value that cannot be inspected was thrown';
  }
}

/** A property of a thrown value. Undefined if the value is not an object or the getter throws. */
export function propertyOf(thrown: unknown, name: string): unknown {
  try {
    return typeof thrown === 'object' && thrown !== null ? Reflect.get(thrown, name) : undefined;
  } catch {
    return undefined;
  }
}

/** The name of an error, or the type of any other value. */
export function errorName(thrown: unknown): string {
  if (!isError(thrown)) return typeof thrown;
  const name = propertyOf(thrown, 'name');
  return typeof name === 'string' && name !== '' ? name : 'Error';
}

/** True for errors of any realm. */
export function isError(thrown: unknown): boolean {
  try {
    return thrown instanceof Error || Object.prototype.toString.call(thrown) === '[object Error]';
  } catch {
    return false;
  }
}

/** The message of an error, with the errors that it aggregates. For any other value, a short description. */
export function errorMessage(thrown: unknown): string {
  return messageOf(thrown, 0);
}

function messageOf(thrown: unknown, depth: number): string {
  try {
    if (typeof thrown !== 'object' || thrown === null) return String(thrown);
    const message = propertyOf(thrown, 'message') ?? '';
    const own = typeof message === 'string' ? message : describe(message, 0);
    const text = [own, depth < DEPTH_MAX ? aggregated(thrown, depth) : ''].filter((part) => part !== '').join(': ');
    if (text !== '') return text;
    if (!isError(thrown)) return describe(thrown, 0);
    const hint = propertyOf(thrown, 'code') ?? propertyOf(thrown, 'cause');
    return hint === undefined || depth >= DEPTH_MAX ? errorName(thrown) : messageOf(hint, depth + 1);
  } catch {
    return `[${typeof thrown}]`;
  }
}

function aggregated(thrown: object, depth: number): string {
  const errors = errorName(thrown) === 'AggregateError' ? propertyOf(thrown, 'errors') : undefined;
  if (!Array.isArray(errors)) return '';
  const messages = errors.slice(0, ENTRIES_MAX).map((error: unknown) => messageOf(error, depth + 1));
  return messages.join('; ');
}

/** Shallow on purpose: the objects that SDKs throw refer to requests, with their credentials, further down. */
function describe(value: unknown, depth: number): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, STRING_LENGTH_MAX));
  if (typeof value === 'function') return '[function]';
  if (typeof value !== 'object' || value === null) return String(value);
  if (ArrayBuffer.isView(value)) return `[${value.byteLength} bytes]`;
  if (depth === DEPTH_MAX) return '[object]';
  if (Array.isArray(value)) {
    const items = value.slice(0, ENTRIES_MAX).map((item: unknown) => describe(item, depth + 1));
    return `[${items.join(', ')}]`;
  }
  const toString = propertyOf(value, 'toString');
  const text: unknown = typeof toString === 'function' ? toString.call(value) : undefined;
  if (typeof text === 'string' && !text.startsWith('[object ')) return text;
  const names = Object.keys(value).slice(0, ENTRIES_MAX);
  if (names.length === 0) return '[object]';
  return `{ ${names.map((name) => `${name}: ${describe(propertyOf(value, name), depth + 1)}`).join(', ')} }`;
}
