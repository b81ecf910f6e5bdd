import { byteLength, utf8 } from '@trunkline/kernel';
import { malformed } from '../malformed.js';
import { UUID_BYTES, writeUuid } from './text.js';

const SLAB_BYTES = 64 * 1024;
/** Longer byte arrays become chunks of their own. Shorter ones are cheaper to copy. */
export const COPIED_BYTES_MAX = 1024;
const STRING_BYTES_MAX = 32767;

/**
 * Writes the protocol's primitive types sequentially into slabs, and returns the result as chunks.
 *
 * Returned memory is never overwritten, so a chunk can stay in a socket's queue indefinitely. It writes one message at
 * a time: `begin`, the fields, then `finish`.
 */
export class Writer {
  #slab = new Uint8Array(0);
  #view = new DataView(this.#slab.buffer);
  #start = 0;
  #at = 0;
  #chunks: Uint8Array[] = [];
  #copies = 0;

  /** Starts a message, and discards an unfinished one. */
  begin(): void {
    this.#at = this.#start;
    this.#chunks = [];
    this.#copies = 0;
  }

  /** Returns the chunks of the message, which the caller then owns. */
  finish(): Uint8Array[] {
    this.#endChunk();
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks;
  }

  /** Like `finish`, but first overwrites the first 4 bytes with the size of the rest of the message. */
  finishFrame(): Uint8Array[] {
    const chunks = this.finish();
    const size = byteLength(chunks) - 4;
    const first = chunks[0]!;
    first[0] = size >>> 24;
    first[1] = size >>> 16;
    first[2] = size >>> 8;
    first[3] = size;
    return chunks;
  }

  #endChunk(): void {
    if (this.#at === this.#start) return;
    const chunk = this.#slab.subarray(this.#start, this.#at);
    if (this.#chunks.length === 0) this.#chunks = [chunk];
    else this.#chunks.push(chunk);
    this.#start = this.#at;
  }

  /** Reserves `length` bytes and returns their start position. */
  #reserve(length: number): number {
    if (this.#at + length > this.#slab.length) this.#grow(length);
    const from = this.#at;
    this.#at = from + length;
    return from;
  }

  #grow(length: number): void {
    const pending = this.#slab.subarray(this.#start, this.#at);
    const slab = new Uint8Array(Math.max(SLAB_BYTES, (pending.length + length) * 2));
    slab.set(pending);
    this.#slab = slab;
    this.#view = new DataView(slab.buffer);
    this.#start = 0;
    this.#at = pending.length;
  }

  bool(value: boolean): void {
    const from = this.#reserve(1);
    this.#slab[from] = value ? 1 : 0;
  }

  int8(value: number): void {
    const from = this.#reserve(1);
    this.#slab[from] = value;
  }

  int16(value: number): void {
    const from = this.#reserve(2);
    this.#view.setInt16(from, value);
  }

  int32(value: number): void {
    const from = this.#reserve(4);
    this.#view.setInt32(from, value);
  }

  int64(value: bigint | number): void {
    const from = this.#reserve(8);
    if (typeof value === 'bigint') {
      this.#view.setBigInt64(from, value);
      return;
    }
    this.#view.setInt32(from, Math.floor(value / 2 ** 32));
    this.#view.setInt32(from + 4, value);
  }

  float64(value: number): void {
    const from = this.#reserve(8);
    this.#view.setFloat64(from, value);
  }

  uuid(value: string): void {
    const from = this.#reserve(UUID_BYTES);
    if (!writeUuid(value, this.#slab, from)) throw malformed('a UUID must be 22 characters of URL-safe base64');
  }

  unsignedVarint(value: number): void {
    let from = this.#reserve(5);
    let rest = value >>> 0;
    while (rest > 0x7f) {
      this.#slab[from++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#slab[from++] = rest;
    this.#at = from;
  }

  /** Writes a string after its length: an int16, or if `compact`, an unsigned varint of the length + 1. */
  string(value: string, compact: boolean): void {
    const { length } = value;
    if (length < 64) {
      const before = this.#at - this.#start;
      this.#stringLength(length, compact);
      if (this.#ascii(value)) return;
      this.#at = this.#start + before;
    }
    const encoded = utf8(value);
    if (encoded.length > STRING_BYTES_MAX) {
      throw malformed(`a string of ${encoded.length} bytes exceeds the limit of ${STRING_BYTES_MAX}`);
    }
    this.#stringLength(encoded.length, compact);
    this.copied(encoded);
  }

  #stringLength(length: number, compact: boolean): void {
    if (compact) this.unsignedVarint(length + 1);
    else this.int16(length);
  }

  #ascii(value: string): boolean {
    const { length } = value;
    const from = this.#reserve(length);
    const slab = this.#slab;
    for (let at = 0; at < length; at++) {
      const code = value.charCodeAt(at);
      if (code > 0x7f) return false;
      slab[from + at] = code;
    }
    return true;
  }

  copied(bytes: Uint8Array): void {
    const from = this.#reserve(bytes.length);
    this.#slab.set(bytes, from);
  }

  /** Copies short byte arrays and references long ones. */
  bytes(bytes: Uint8Array): void {
    if (bytes.length <= COPIED_BYTES_MAX || this.#copies > 0) return this.copied(bytes);
    this.#endChunk();
    this.#chunks.push(bytes);
  }

  /** Writes `content`, prefixed with its size as an unsigned varint. All bytes inside it are copied. */
  sized(content: () => void): void {
    const sizeAt = this.#reserve(1) - this.#start;
    this.#copies += 1;
    content();
    this.#copies -= 1;
    const from = this.#start + sizeAt + 1;
    const size = this.#at - from;
    if (size < 0x80) {
      this.#slab[from - 1] = size;
      return;
    }
    const body = this.#slab.slice(from, this.#at);
    this.#at = from - 1;
    this.unsignedVarint(size);
    this.copied(body);
  }
}
