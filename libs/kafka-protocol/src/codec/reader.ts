import { type ApiError, EMPTY_BYTES, type Uuid, retainHiddenClass, utf8 } from '@trunkline/kernel';
import { malformed } from '../malformed.js';
import { UUID_BYTES, readText, readUuid } from './text.js';

/** The limits on decoding one message, whatever its lengths and counts claim. */
export interface ReadLimits {
  /** The approximate memory limit for decoded values. A view is charged for itself, not for the bytes it refers to. */
  readonly decodedBytesMax: number;
  /**
   * For a receiver that builds state or a response for each array element: the heap that this takes, charged against
   * `decodedBytesMax` before the array is read. Each element is then also charged for long strings in the structures
   * around it, because keys and error messages repeat them. Default: only the decoded values are charged.
   */
  readonly elementBytes?: number;
  /** The limit on tagged fields in one tag section. */
  readonly taggedFieldsMax: number;
  /** The size limit of one unknown tagged field. */
  readonly unknownTagBytesMax: number;
}

export const READ_LIMITS: ReadLimits = Object.freeze({
  decodedBytesMax: 128 * 1024 * 1024,
  taggedFieldsMax: 128,
  unknownTagBytesMax: 128 * 1024,
});

/** Strings up to this length, which covers every valid topic name, are part of `elementBytes`. */
const ORDINARY_TEXT_BYTES_MAX = 320;
/** The protocol's limit. An invalid byte is decoded as U+FFFD, which takes three bytes when it is written again. */
const TEXT_BYTES_MAX = 32_767;

/** The bound on the upper 32 bits of an integer that a double represents exactly. */
const HIGH_MAX = 2 ** 21;

/**
 * Reads the protocol's primitive types sequentially, never beyond `end`.
 *
 * Returned views share memory with `bytes`. Invalid input throws an `ApiError` MALFORMED with the byte position.
 */
export class Reader {
  readonly bytes: Uint8Array;
  /** Fixed at construction, except through {@link limitTo}. */
  limits: ReadLimits;
  /** Bytes of the long strings in the structures that are being read. Array readers reset it after each element. */
  enclosingTextBytes = 0;
  at = 0;
  end: number;
  /** The name of the message being read, for error messages. */
  what: string;
  #left: number;
  #view: DataView | undefined;

  constructor(bytes: Uint8Array, what = 'bytes', limits: ReadLimits = READ_LIMITS) {
    this.bytes = bytes;
    this.limits = limits;
    this.end = bytes.length;
    this.what = what;
    this.#left = limits.decodedBytesMax;
  }

  get remaining(): number {
    return this.end - this.at;
  }

  /** The remaining memory budget in bytes. */
  get left(): number {
    return this.#left;
  }

  /** Applies new limits to the rest of the input. Earlier charges still count. */
  limitTo(limits: ReadLimits): void {
    this.#left += limits.decodedBytesMax - this.limits.decodedBytesMax;
    this.limits = limits;
  }

  /** Restores earlier values of `at` and `left`. */
  rewind(at: number, left: number): void {
    this.at = at;
    this.#left = left;
  }

  refuse(why: string): ApiError {
    return malformed(`${this.what}: ${why} at byte ${this.at} of ${this.end}`);
  }

  /** Consumes `length` bytes and returns their start position. */
  take(length: number): number {
    const from = this.at;
    if (length > this.end - from) throw this.refuse(`expected ${length} bytes, found ${this.end - from}`);
    this.at = from + length;
    return from;
  }

  /** Charges the memory budget before values are allocated. */
  charge(decodedBytes: number): void {
    this.#left -= decodedBytes;
    if (this.#left < 0) throw this.refuse(`more than ${this.limits.decodedBytesMax} bytes when decoded`);
  }

  /** Charges for an array of `count` elements, which occupy `decodedBytes` together. */
  chargeArray(count: number, decodedBytes: number): void {
    const { elementBytes, decodedBytesMax } = this.limits;
    this.#left -= decodedBytes;
    if (elementBytes !== undefined) this.#left -= count * (elementBytes + 2 * this.enclosingTextBytes);
    if (this.#left >= 0) return;
    throw this.refuse(`an array of ${count} elements takes more than ${decodedBytesMax} bytes when decoded`);
  }

  bool(): boolean {
    return this.bytes[this.take(1)] !== 0;
  }

  int8(): number {
    return (this.bytes[this.take(1)]! << 24) >> 24;
  }

  int16(): number {
    return (this.uint16() << 16) >> 16;
  }

  uint16(): number {
    const from = this.take(2);
    const { bytes } = this;
    return (bytes[from]! << 8) | bytes[from + 1]!;
  }

  int32(): number {
    return this.#int32At(this.take(4));
  }

  uint32(): number {
    return this.int32() >>> 0;
  }

  /** Most offsets, times and ids are small. Only large values use a DataView, which is expensive to create. */
  int64(): bigint {
    const from = this.take(8);
    const high = this.#int32At(from);
    const low = this.#int32At(from + 4);
    if (high === 0 && low === 0) return 0n;
    if (high === -1 && low === -1) return -1n;
    if (high >= 0 && high < HIGH_MAX) return BigInt(high * 2 ** 32 + (low >>> 0));
    return this.#dataView().getBigInt64(from);
  }

  float64(): number {
    return this.#dataView().getFloat64(this.take(8));
  }

  #int32At(from: number): number {
    const { bytes } = this;
    return (bytes[from]! << 24) | (bytes[from + 1]! << 16) | (bytes[from + 2]! << 8) | bytes[from + 3]!;
  }

  #dataView(): DataView {
    const { bytes } = this;
    return (this.#view ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength));
  }

  uuid(): Uuid {
    return readUuid(this.bytes, this.take(UUID_BYTES));
  }

  /** Reads at most five bytes. Bits beyond 32 are discarded, as in Kafka. */
  unsignedVarint(): number {
    const first = this.bytes[this.take(1)]!;
    if (first < 0x80) return first;
    let value = first & 0x7f;
    for (let shift = 7; shift <= 28; shift += 7) {
      const byte = this.bytes[this.take(1)]!;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value >>> 0;
    }
    throw this.refuse('a varint of more than 5 bytes');
  }

  /** Reads the length prefix of a compact string, byte array or array. A negative length means null. */
  compactLength(): number {
    return ((this.unsignedVarint() | 0) - 1) | 0;
  }

  /** Decodes the next `length` bytes as UTF-8. */
  text(length: number): string {
    const from = this.take(length);
    this.charge(24 + length);
    const text = readText(this.bytes, from, from + length);
    if (length <= ORDINARY_TEXT_BYTES_MAX) return text;
    this.enclosingTextBytes += length;
    // A coordinator that accepted such a string would fail to write its record, and with it those of other clients.
    if (3 * length > TEXT_BYTES_MAX && text.includes('\ufffd') && utf8(text).length > TEXT_BYTES_MAX) {
      throw this.refuse(`a string with invalid UTF-8 exceeds ${TEXT_BYTES_MAX} bytes when decoded`);
    }
    return text;
  }

  /** A view of the next `length` bytes. */
  slice(length: number): Uint8Array {
    const from = this.take(length);
    this.charge(112);
    return this.bytes.subarray(from, from + length);
  }
}

retainHiddenClass(new Reader(EMPTY_BYTES));
