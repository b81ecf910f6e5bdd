import { EMPTY_BYTES, fromUtf8, retainHiddenClass } from '@trunkline/kernel';
import { BATCH_LIMITS, BATCH_MARKER_BYTES } from './format.js';

const UTF8_BYTES_MAX = 3;
/** Strings longer than this are decoded by the runtime's UTF-8 decoder. */
const SHORT_TEXT_BYTES_MAX = 256;
const NAMES_MAX = 1_024;

/** Recently read names of calls and logins, by hash. A known string needs no allocation, and is a fast map key. */
const names: string[] = Array.from({ length: NAMES_MAX }, () => '');
const codes: number[] = [];

/** A batch of call frames is malformed, or exceeds a limit of the format. */
export class MalformedBatchError extends Error {
  constructor(detail: string) {
    super(`malformed batch of call frames: ${detail}`);
    this.name = 'MalformedBatchError';
  }
}

/**
 * Reads the fields of one batch. Every method throws {@link MalformedBatchError} instead of exceeding a limit or the
 * batch's end.
 */
export class BatchReader {
  #at = BATCH_MARKER_BYTES;

  /** `batch` has no size prefix. */
  constructor(private readonly batch: Uint8Array) {}

  get isAtEnd(): boolean {
    return this.#at >= this.batch.length;
  }

  integer(max: number = BATCH_LIMITS.integerMax): number {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 28; factor *= 0x80) {
      const byte = this.batch[this.#skip(1)]!;
      value += (byte & 0x7f) * factor;
      if (value > max) throw new MalformedBatchError(`a number or length exceeds its limit of ${max}`);
      if (byte <= 0x7f) return value | 0;
    }
    throw new MalformedBatchError('a number has more than five bytes');
  }

  flag(): boolean {
    return this.integer(1) === 1;
  }

  oneOf<T>(values: readonly T[]): T {
    return values[this.integer(values.length - 1)]!;
  }

  /** `lengthMax` is in UTF-16 code units. */
  text(lengthMax: number = BATCH_LIMITS.integerMax): string {
    return this.#decode(this.#skip(this.#textBytes(lengthMax)), lengthMax);
  }

  /** Like `text`, but cached, for a string that recurs, such as a call's name. */
  name(lengthMax: number = BATCH_LIMITS.integerMax): string {
    const { batch } = this;
    const length = this.#textBytes(lengthMax);
    const from = this.#skip(length);
    if (length > Math.min(lengthMax, SHORT_TEXT_BYTES_MAX)) return this.#decode(from, lengthMax);
    let hash = length;
    for (let index = 0; index < length; index++) {
      const byte = batch[from + index]!;
      if (byte > 0x7f) return this.#decode(from, lengthMax);
      hash = (Math.imul(hash, 31) + byte) | 0;
    }
    const slot = (hash ^ (hash >>> 10)) & (NAMES_MAX - 1);
    const known = names[slot]!;
    let isSame = known.length === length;
    for (let index = 0; isSame && index < length; index++) isSame = known.charCodeAt(index) === batch[from + index];
    return isSame ? known : (names[slot] = this.#decode(from, lengthMax));
  }

  /** Returns a view of the batch. */
  bytes(): Uint8Array {
    const length = this.integer();
    return new Uint8Array(this.batch.buffer, this.batch.byteOffset + this.#skip(length), length);
  }

  optionalBytes(): Uint8Array | null {
    return this.flag() ? this.bytes() : null;
  }

  #textBytes(lengthMax: number): number {
    return this.integer(Math.min(UTF8_BYTES_MAX * lengthMax, BATCH_LIMITS.integerMax));
  }

  /** Skips `length` bytes, and returns the position at which they start. */
  #skip(length: number): number {
    const from = this.#at;
    if (length > this.batch.length - from) throw new MalformedBatchError('it ends inside a frame');
    this.#at = from + length;
    return from;
  }

  /** Decodes the bytes between `from` and the current position. */
  #decode(from: number, lengthMax: number): string {
    const text = shortAscii(this.batch, from, this.#at) ?? fromUtf8(this.batch.subarray(from, this.#at));
    if (text.length > lengthMax) throw new MalformedBatchError(`a string exceeds its limit of ${lengthMax} characters`);
    return text;
  }
}

retainHiddenClass(new BatchReader(EMPTY_BYTES));

function shortAscii(bytes: Uint8Array, from: number, end: number): string | undefined {
  if (from === end) return '';
  if (end - from > SHORT_TEXT_BYTES_MAX) return undefined;
  if (codes.length !== end - from) codes.length = end - from;
  for (let at = from; at < end; at++) {
    const byte = bytes[at]!;
    if (byte > 0x7f) return undefined;
    codes[at - from] = byte;
  }
  return String.fromCharCode(...codes);
}
