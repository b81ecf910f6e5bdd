import { fromUtf8, takeHeadroom, utf8 } from '@trunkline/kernel';

/*
 * The body of a routed request or reply, with big-endian lengths:
 *
 *   attempt (1) | key length + 1, or 0 (4) | key | header count (2) | headers | value
 *   header: index in NAMES + 1 (1), or 0, name length (2), name | value length (4) | value
 */

/** Processes of different releases exchange these indexes, so the list must not change. */
const NAMES: readonly string[] = [
  'content-type',
  'tl-correlation-id',
  'tl-reply-to',
  'tl-deadline',
  'tl-root-id',
  'tl-cause-id',
  'traceparent',
  'tl-frame',
];
const CODES = new Map(NAMES.map((name, index) => [name, index + 1]));
/**
 * Frequent header names that are not in `NAMES`. Comparing their bytes is faster than converting them for each message.
 */
const SPELLED = ['tl-record', 'tl-silence-ms'].map((name) => ({ name, bytes: utf8(name).slice() }));
const SLAB_BYTES = 32 * 1024;

interface EncodableMessage {
  readonly key?: Uint8Array | undefined;
  readonly value: Uint8Array | null;
  readonly headers: ReadonlyMap<string, Uint8Array>;
}

/** A request or reply as it was received. */
export interface DecodedMessage {
  readonly attempt: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array;
  readonly headers: Map<string, Uint8Array>;
}

/**
 * Encodes the bodies of requests and replies. Small bodies share larger buffers, so use one encoder for bodies with
 * similar lifetimes.
 */
export class MessageEncoder {
  #slab = new ArrayBuffer(0);
  #used = 0;

  /** The length of the body that `encode` returns. */
  sizeOf({ key, value, headers }: EncodableMessage): number {
    let size = 7 + (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
    headers.forEach((header, name) => {
      size += 5 + header.byteLength + (CODES.has(name) ? 0 : 2 + nameBytes(name).byteLength);
    });
    return size;
  }

  encode(message: EncodableMessage): Uint8Array {
    const { key, value, headers } = message;
    const size = this.sizeOf(message);
    const inPlace = value !== null && size > SLAB_BYTES / 4 ? takeHeadroom(value, size - value.byteLength) : undefined;
    const body = inPlace ?? this.#allocate(size);
    body[0] = 1;
    let at = key === undefined ? 5 : writeBytes(body, writeUint(body, 1, key.byteLength + 1, 4), key);
    at = writeUint(body, at, headers.size, 2);
    headers.forEach((header, name) => {
      const code = CODES.get(name);
      body[at++] = code ?? 0;
      if (code === undefined) {
        const bytes = nameBytes(name);
        at = writeBytes(body, writeUint(body, at, bytes.byteLength, 2), bytes);
      }
      at = writeBytes(body, writeUint(body, at, header.byteLength, 4), header);
    });
    if (value !== null && inPlace === undefined) body.set(value, at);
    return body;
  }

  /** Returns `size` bytes, filled with zeros. */
  #allocate(size: number): Uint8Array {
    if (size > SLAB_BYTES / 4) return new Uint8Array(size);
    if (this.#used + size > this.#slab.byteLength) [this.#slab, this.#used] = [new ArrayBuffer(SLAB_BYTES), 0];
    const bytes = new Uint8Array(this.#slab, this.#used, size);
    this.#used += size;
    return bytes;
  }
}

/** Whether a body from `MessageEncoder` or `withAttempt` shares its buffer with no other body. */
export function hasOwnBuffer(body: Uint8Array): boolean {
  return body.byteLength > SLAB_BYTES / 4;
}

/** A copy of a body, for another attempt. */
export function withAttempt(body: Uint8Array, attempt: number): Uint8Array {
  return new Uint8Array(body).fill(attempt, 0, 1);
}

/**
 * Decodes a body, or returns undefined if it is malformed. The result holds views of the body. If `only` is given, only
 * those headers are decoded.
 */
export function decodeMessage(body: Uint8Array, only?: ReadonlySet<string>): DecodedMessage | undefined {
  const { buffer, byteOffset, byteLength: end } = body;
  const keyBytes = readUint(body, 1, 4) - 1;
  let at = 5 + Math.max(0, keyBytes);
  if (at + 2 > end) return undefined;
  const key = keyBytes < 0 ? null : new Uint8Array(buffer, byteOffset + 5, keyBytes);
  const count = readUint(body, at, 2);
  at += 2;
  const headers = new Map<string, Uint8Array>();
  for (let index = 0; index < count; index++) {
    const code = body[at++] ?? 0;
    let name = NAMES[code - 1];
    if (code === 0) {
      const nameEnd = at + 2 + readUint(body, at, 2);
      name = readName(body, at + 2, nameEnd);
      at = nameEnd;
    }
    const length = readUint(body, at, 4);
    at += 4;
    if (name === undefined || at + length > end) return undefined;
    if (only === undefined || only.has(name)) headers.set(name, new Uint8Array(buffer, byteOffset + at, length));
    at += length;
  }
  return { attempt: body[0]!, key, value: new Uint8Array(buffer, byteOffset + at, end - at), headers };
}

function nameBytes(name: string): Uint8Array {
  for (const known of SPELLED) if (known.name === name) return known.bytes;
  return utf8(name);
}

function readName(body: Uint8Array, from: number, end: number): string {
  for (const { name, bytes } of SPELLED) {
    if (bytes.length !== end - from) continue;
    let same = 0;
    while (same < bytes.length && bytes[same] === body[from + same]) same++;
    if (same === bytes.length) return name;
  }
  return fromUtf8(body.subarray(from, end));
}

function writeUint(to: Uint8Array, at: number, value: number, bytes: number): number {
  for (let index = 0; index < bytes; index++) to[at + index] = value >>> (8 * (bytes - 1 - index));
  return at + bytes;
}

function writeBytes(to: Uint8Array, at: number, bytes: Uint8Array): number {
  to.set(bytes, at);
  return at + bytes.byteLength;
}

/** Bytes beyond the end count as zero; the caller checks the end. */
function readUint(from: Uint8Array, at: number, bytes: number): number {
  let value = 0;
  for (let index = 0; index < bytes; index++) value = value * 256 + (from[at + index] ?? 0);
  return value;
}
