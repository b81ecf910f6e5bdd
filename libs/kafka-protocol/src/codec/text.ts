import { type Uuid, ZERO_UUID, fromUtf8 } from '@trunkline/kernel';

/** Longer strings are not cached. */
const CACHED_BYTES_MAX = 48;
const CACHED_TEXTS_MAX = 512;

/**
 * A hash-indexed cache of recently read strings. Topic names, client ids and group names recur in every request, and a
 * cached string needs no allocation or rehashing. It holds at most 512 strings of 48 bytes, whatever peers send.
 */
const cache: string[] = Array.from({ length: CACHED_TEXTS_MAX }, () => '');

/** Decodes the UTF-8 bytes from `at` to `end`. */
export function readText(bytes: Uint8Array, at: number, end: number): string {
  const length = end - at;
  if (length > CACHED_BYTES_MAX) return fromUtf8(bytes.subarray(at, end));
  let hash = length;
  for (let from = at; from < end; from++) {
    const byte = bytes[from]!;
    if (byte > 0x7f) return fromUtf8(bytes.subarray(at, end));
    hash = (Math.imul(hash, 31) + byte) | 0;
  }
  const slot = (hash ^ (hash >>> 11)) & (CACHED_TEXTS_MAX - 1);
  const before = cache[slot]!;
  if (same(before, bytes, at, length)) return before;
  const text = ascii(bytes, at, end);
  cache[slot] = text;
  return text;
}

function same(text: string, bytes: Uint8Array, at: number, length: number): boolean {
  if (text.length !== length) return false;
  for (let from = 0; from < length; from++) if (text.charCodeAt(from) !== bytes[at + from]) return false;
  return true;
}

const codes: number[] = [];

function ascii(bytes: Uint8Array, at: number, end: number): string {
  codes.length = 0;
  for (let from = at; from < end; from++) codes.push(bytes[from]!);
  return String.fromCharCode(...codes);
}

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const DIGIT_CODES = Uint8Array.from(DIGITS, (digit) => digit.charCodeAt(0));
const DIGIT_VALUES = new Int8Array(128).fill(-1);
for (let value = 0; value < DIGITS.length; value++) DIGIT_VALUES[DIGITS.charCodeAt(value)] = value;

export const UUID_BYTES = 16;
const UUID_DIGITS = 22;
const uuidDigits = new Uint8Array(UUID_DIGITS);

/** Decodes the 16-byte UUID at `at` into Kafka's text form. */
export function readUuid(bytes: Uint8Array, at: number): Uuid {
  let used = 0;
  let any = 0;
  let out = 0;
  for (; used < 15; used += 3) {
    const three = (bytes[at + used]! << 16) | (bytes[at + used + 1]! << 8) | bytes[at + used + 2]!;
    any |= three;
    uuidDigits[out++] = DIGIT_CODES[three >>> 18]!;
    uuidDigits[out++] = DIGIT_CODES[(three >>> 12) & 63]!;
    uuidDigits[out++] = DIGIT_CODES[(three >>> 6) & 63]!;
    uuidDigits[out++] = DIGIT_CODES[three & 63]!;
  }
  const last = bytes[at + 15]!;
  if ((any | last) === 0) return ZERO_UUID;
  uuidDigits[out++] = DIGIT_CODES[last >>> 2]!;
  uuidDigits[out] = DIGIT_CODES[(last & 3) << 4]!;
  return readText(uuidDigits, 0, UUID_DIGITS) as Uuid;
}

/**
 * Writes a UUID's 16 bytes at `at`. Returns false if the text is not a UUID; the bytes written are then meaningless.
 */
export function writeUuid(text: string, bytes: Uint8Array, at: number): boolean {
  if (text.length !== UUID_DIGITS) return false;
  let bits = 0;
  let bitCount = 0;
  let out = at;
  let bad = 0;
  for (let from = 0; from < UUID_DIGITS; from++) {
    const digit = DIGIT_VALUES[text.charCodeAt(from)] ?? -1;
    bad |= digit;
    bits = ((bits << 6) | digit) & 0xffff;
    bitCount += 6;
    if (bitCount < 8) continue;
    bitCount -= 8;
    bytes[out++] = bits >>> bitCount;
  }
  return bad >= 0 && (bits & 15) === 0;
}
