/** Shorter values are copied in JavaScript, which costs less than a call into native code. */
const NATIVE_FROM_BYTES = 48;
const HEAD_BYTES_MAX = 5;
const INTEGER_BYTES_MAX = 9;

/** A number must be a non-negative safe integer. */
export type Packable = string | Uint8Array | number;

/**
 * Encodes a MessagePack array of strings and integers, for Lua's `cmsgpack.unpack`. One such argument costs ioredis and
 * Redis far less than one for each value.
 */
export function packValues(values: readonly Packable[]): Buffer {
  let sizeMax = HEAD_BYTES_MAX;
  for (const value of values) {
    if (typeof value === 'number') sizeMax += value < 0x80 ? 1 : INTEGER_BYTES_MAX;
    else sizeMax += HEAD_BYTES_MAX + (typeof value === 'string' ? 3 * value.length : value.length);
  }
  const out = Buffer.allocUnsafe(sizeMax);
  out[0] = 0xdd;
  let at = out.writeUInt32BE(values.length, 1);
  for (const value of values) {
    if (typeof value === 'number') at = writeInteger(out, at, value);
    else at = typeof value === 'string' ? writeText(out, at, value) : writeBytes(out, at, value);
  }
  return out.subarray(0, at);
}

function writeInteger(out: Buffer, at: number, value: number): number {
  if (value < 0x80) {
    out[at] = value;
    return at + 1;
  }
  out[at] = 0xcf;
  out.writeUInt32BE(Math.floor(value / 2 ** 32), at + 1);
  return out.writeUInt32BE(value % 2 ** 32, at + 5);
}

function writeText(out: Buffer, at: number, text: string): number {
  const start = writeHead(out, at, text.length);
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    if (code >= 0x80) return writeBytes(out, at, Buffer.from(text));
    out[start + index] = code;
  }
  return start + text.length;
}

function writeBytes(out: Buffer, at: number, bytes: Uint8Array): number {
  const { length } = bytes;
  const start = writeHead(out, at, length);
  if (length >= NATIVE_FROM_BYTES) out.set(bytes, start);
  else for (let index = 0; index < length; index++) out[start + index] = bytes[index]!;
  return start + length;
}

function writeHead(out: Buffer, at: number, length: number): number {
  if (length < 32) {
    out[at] = 0xa0 | length;
    return at + 1;
  }
  out[at] = 0xdb;
  return out.writeUInt32BE(length, at + 1);
}
