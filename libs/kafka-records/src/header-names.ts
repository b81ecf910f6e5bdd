import { fromUtf8, utf8 } from '@trunkline/kernel';

/** Longer names are not cached. */
const CACHED_LENGTH_MAX = 64;
const CACHED_NAMES_MAX = 512;

/**
 * Caches of recently written and recently read header names. The same few names appear in every record, and encoding
 * one costs as much as the rest of its header. Each cache holds at most 512 names of 64 characters, whatever peers
 * send.
 */
const written = new Map<string, Uint8Array>();
const read: string[] = [];

/** Returns the UTF-8 bytes of a header name. They are shared and must not be modified. */
export function headerNameBytes(name: string): Uint8Array {
  if (name.length > CACHED_LENGTH_MAX) return utf8(name);
  const known = written.get(name);
  if (known !== undefined) return known;
  if (written.size === CACHED_NAMES_MAX) written.clear();
  const bytes = utf8(name).slice();
  written.set(name, bytes);
  return bytes;
}

/** Decodes the header name between `at` and `end`. */
export function headerNameAt(bytes: Uint8Array, at: number, end: number): string {
  const length = end - at;
  if (length > CACHED_LENGTH_MAX) return fromUtf8(bytes.subarray(at, end));
  let hash = length;
  for (let from = at; from < end; from++) {
    const byte = bytes[from]!;
    if (byte > 0x7f) return fromUtf8(bytes.subarray(at, end));
    hash = (Math.imul(hash, 31) + byte) | 0;
  }
  const slot = slotOf(hash);
  const before = read[slot];
  if (before !== undefined && isSame(before, bytes, at, length)) return before;
  const name = fromUtf8(bytes.subarray(at, end));
  read[slot] = name;
  return name;
}

function slotOf(hash: number): number {
  return (hash ^ (hash >>> 11)) & (CACHED_NAMES_MAX - 1);
}

function isSame(name: string, bytes: Uint8Array, at: number, length: number): boolean {
  if (name.length !== length) return false;
  for (let from = 0; from < length; from++) if (name.charCodeAt(from) !== bytes[at + from]) return false;
  return true;
}
