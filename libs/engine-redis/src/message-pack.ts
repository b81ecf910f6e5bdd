import { invariant, retainHiddenClass } from '@trunkline/kernel';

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

/** Reads MessagePack strings, integers and arrays as Lua's `cmsgpack` writes them, without copying. */
export class ValueReader {
  #at: number;

  constructor(
    readonly bytes: Buffer,
    at = 0,
  ) {
    this.#at = at;
  }

  /** Whether the next value is a non-negative integer. */
  get isAtInteger(): boolean {
    const head = this.bytes[this.#at]!;
    return head < 0x80 || (head >= 0xcc && head <= 0xcf);
  }

  /** Reads a non-negative integer. */
  integer(): number {
    const head = this.#uint(1);
    return head < 0x80 ? head : this.#uint(1 << (head - 0xcc));
  }

  string(): Buffer {
    return this.bytes.subarray(this.#pass(), this.#at);
  }

  /** Skips a string, and returns its length. */
  skip(): number {
    const from = this.#pass();
    return this.#at - from;
  }

  /** Reads a string as UTF-8. If it equals the ASCII text `likely`, that is returned without decoding. */
  text(likely = ''): string {
    const { bytes } = this;
    const from = this.#pass();
    let isSame = likely.length === this.#at - from;
    for (let index = 0; isSame && index < likely.length; index++) {
      isSame = bytes[from + index]! < 0x80 && bytes[from + index] === likely.charCodeAt(index);
    }
    return isSame ? likely : bytes.toString('utf8', from, this.#at);
  }

  /** Reads the length of an array. */
  count(): number {
    const head = this.#uint(1);
    return head < 0xa0 ? head & 0x0f : this.#uint(2 ** (head - 0xdb));
  }

  /** Moves past a string, and returns its start. */
  #pass(): number {
    const head = this.#uint(1);
    const length = head < 0xc0 ? head & 0x1f : this.#uint(1 << (head - 0xd9));
    const from = this.#at;
    this.#at += length;
    invariant(this.#at <= this.bytes.length, 'a string ends within its batch');
    return from;
  }

  #uint(bytes: number): number {
    let value = 0;
    for (let end = this.#at + bytes; this.#at < end; this.#at++) value = value * 256 + this.bytes[this.#at]!;
    return value;
  }
}

retainHiddenClass(new ValueReader(Buffer.alloc(0)));
