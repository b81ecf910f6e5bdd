import { fromUtf8, utf8 } from '@trunkline/kernel';
import { copied } from '../table/rows.js';

/** A journal entry that is truncated, or has a format that this release does not know. */
export class InvalidJournal extends Error {
  override readonly name = 'InvalidJournal';
}

/** A first byte up to this is the number itself. The next three announce a larger encoding. */
const SMALL_MAX = 252;
const UINT32 = 253;
const UINT48 = 254;
const FLOAT64 = 255;
const NUMBER_BYTES_MAX = 9;

/** Writes numbers in 1, 5, 7 or 9 bytes, and bytes and strings after their length. */
export class EntryWriter {
  length = 0;
  /** Numbers that `take` appends to the entry. */
  readonly trailer: number[] = [];
  #bytes = new Uint8Array(1_024);
  #view = new DataView(this.#bytes.buffer);
  #lastText = '';
  #lastTextBytes: Uint8Array = new Uint8Array(0);

  number(value: number): void {
    this.#reserve(NUMBER_BYTES_MAX);
    const at = this.length;
    const isUnsigned = value >= 0 && Number.isInteger(value);
    if (isUnsigned && value <= SMALL_MAX) this.#bytes[this.length++] = value;
    else if (isUnsigned && value < 2 ** 48) {
      const isLong = value >= 2 ** 32;
      this.#bytes[at] = isLong ? UINT48 : UINT32;
      this.#view.setUint32(at + 1, value >>> 0);
      this.#view.setUint16(at + 5, value / 2 ** 32);
      this.length += isLong ? 7 : 5;
    } else {
      this.#bytes[at] = FLOAT64;
      this.#view.setFloat64(at + 1, value);
      this.length += NUMBER_BYTES_MAX;
    }
  }

  bytes(value: Uint8Array): void {
    this.number(value.length);
    if (value.length === 0) return;
    this.#reserve(value.length);
    this.#bytes.set(value, this.length);
    this.length += value.length;
  }

  /** The last string is cached, because the jobs of a claim share their worker's name. */
  text(value: string): void {
    if (value === '') return this.number(0);
    if (value !== this.#lastText) [this.#lastText, this.#lastTextBytes] = [value, utf8(value)];
    this.bytes(this.#lastTextBytes);
  }

  /** Returns what was written, and starts again. */
  take(): Uint8Array {
    for (const value of this.trailer) this.number(value);
    const written = this.#bytes.slice(0, this.length);
    this.clear();
    return written;
  }

  clear(): void {
    this.length = 0;
    if (this.trailer.length > 0) this.trailer.length = 0;
  }

  #reserve(count: number): void {
    if (this.length + count <= this.#bytes.length) return;
    this.#bytes = copied(this.#bytes, new Uint8Array(4 * (this.length + count)));
    this.#view = new DataView(this.#bytes.buffer);
  }
}

/** Reads what {@link EntryWriter} wrote. Throws {@link InvalidJournal}. */
export class EntryReader {
  readonly #view: DataView;
  #at = 0;

  constructor(readonly entry: Uint8Array) {
    this.#view = new DataView(entry.buffer, entry.byteOffset, entry.byteLength);
  }

  get isAtEnd(): boolean {
    return this.#at === this.entry.length;
  }

  number(): number {
    const first = this.entry[this.skip(1)]!;
    if (first <= SMALL_MAX) return first;
    if (first === FLOAT64) return this.#view.getFloat64(this.skip(8));
    const low = this.#view.getUint32(this.skip(4));
    return first === UINT32 ? low : low + this.#view.getUint16(this.skip(2)) * 2 ** 32;
  }

  /** Fills an array with the next numbers. Unlike `number`, it allocates nothing for the large ones. */
  numbers(into: Float64Array): void {
    const { entry } = this;
    const view = this.#view;
    if (this.#at + NUMBER_BYTES_MAX * into.length > entry.length) {
      for (let index = 0; index < into.length; index++) into[index] = this.number();
      return;
    }
    let at = this.#at;
    for (let index = 0; index < into.length; index++) {
      const first = entry[at++]!;
      if (first <= SMALL_MAX) into[index] = first;
      else if (first === UINT32) into[index] = view.getUint32((at += 4) - 4);
      else if (first === FLOAT64) into[index] = view.getFloat64((at += 8) - 8);
      else into[index] = view.getUint32(at) + view.getUint16((at += 6) - 2) * 2 ** 32;
    }
    this.#at = at;
  }

  /** A view on the entry. */
  bytes(): Uint8Array {
    const start = this.skip(this.number());
    return this.entry.subarray(start, this.#at);
  }

  text(): string {
    const length = this.number();
    return length === 0 ? '' : fromUtf8(this.entry.subarray(this.skip(length), this.#at));
  }

  /** Returns the position of the skipped bytes. */
  skip(count: number): number {
    const at = this.#at;
    if (!(count >= 0 && at + count <= this.entry.length)) throw new InvalidJournal('a journal entry is truncated');
    this.#at += count;
    return at;
  }
}
