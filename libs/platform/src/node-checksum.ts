import { createRequire } from 'node:module';
import type { Crc32c } from '@trunkline/kernel';

/** Below this size, calling native code costs more than computing the checksum in JavaScript. */
const NATIVE_FROM_BYTES = 512;

const POLYNOMIAL = 0x82f63b78; // The Castagnoli polynomial, bit-reversed.
const TABLES = 8;

function buildTable(): Uint32Array {
  const table = new Uint32Array(256 * TABLES);
  for (let byte = 0; byte < 256; byte++) {
    let sum = byte;
    for (let bit = 0; bit < 8; bit++) sum = sum & 1 ? (sum >>> 1) ^ POLYNOMIAL : sum >>> 1;
    table[byte] = sum;
  }
  for (let at = 256; at < table.length; at++) {
    const before = table[at - 256]!;
    table[at] = (before >>> 8) ^ table[before & 0xff]!;
  }
  return table;
}

const table = buildTable();

/** CRC-32C in JavaScript, eight bytes per step ("slicing by 8", Kounavis and Berry 2005). */
export const crc32cInJs: Crc32c = (bytes) => {
  let sum = 0xffffffff;
  let at = 0;
  for (const end = bytes.length - 7; at < end; at += 8) {
    const low = sum ^ (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24));
    sum =
      table[1792 + (low & 0xff)]! ^
      table[1536 + ((low >>> 8) & 0xff)]! ^
      table[1280 + ((low >>> 16) & 0xff)]! ^
      table[1024 + (low >>> 24)]! ^
      table[768 + bytes[at + 4]!]! ^
      table[512 + bytes[at + 5]!]! ^
      table[256 + bytes[at + 6]!]! ^
      table[bytes[at + 7]!]!;
  }
  for (; at < bytes.length; at++) sum = (sum >>> 8) ^ table[(sum ^ bytes[at]!) & 0xff]!;
  return (sum ^ 0xffffffff) >>> 0;
};

let native: Crc32c | undefined;
/** The few batches of a start cost less in JavaScript than loading the native code does. */
let bytesBeforeNative = 16 * 1024;

/** Loads the native implementation on demand. Falls back to JavaScript. */
function loadNative(): Crc32c {
  try {
    const loaded: { crc32c(bytes: Uint8Array): number } = createRequire(import.meta.url)('@node-rs/crc32');
    const sum: Crc32c = (bytes) => loaded.crc32c(bytes);
    if (sum(Uint8Array.of(0x61)) === 0xc1d04330) return sum;
  } catch {
    // The package is optional, and some platforms have no prebuilt binary.
  }
  return crc32cInJs;
}

/** CRC-32C, computed in JavaScript below 512 bytes and otherwise in native code, if that is available. */
export const crc32c: Crc32c = (bytes) => {
  if (bytes.length < NATIVE_FROM_BYTES) return crc32cInJs(bytes);
  if (native === undefined && (bytesBeforeNative -= bytes.length) > 0) return crc32cInJs(bytes);
  native ??= loadNative();
  return native(bytes);
};
