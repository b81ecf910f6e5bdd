import { invariant } from '@trunkline/kernel';

const ENTRY_BYTES = 8;
const INITIAL_ENTRIES = 16;

/** The base offset of a batch, and its byte position in the segment. */
export interface IndexEntry {
  readonly offset: number;
  readonly position: number;
}

/**
 * A segment's sparse map from offsets to byte positions, with one entry per `index.interval.bytes`. The file has
 * Kafka's format: an int32 relative offset and an int32 position per entry.
 */
export class OffsetIndex {
  #entries = new Uint32Array(2 * INITIAL_ENTRIES);
  #count = 0;

  constructor(readonly baseOffset: number) {}

  /** The size of the index file. */
  get sizeBytes(): number {
    return this.#count * ENTRY_BYTES;
  }

  get last(): IndexEntry | undefined {
    if (this.#count === 0) return undefined;
    return { offset: this.baseOffset + this.#offset(this.#count - 1), position: this.#position(this.#count - 1) };
  }

  append(offset: number, position: number): void {
    const relative = offset - this.baseOffset;
    invariant(this.#count === 0 || relative > this.#offset(this.#count - 1), 'index offsets increase');
    if (2 * this.#count === this.#entries.length) {
      const larger = new Uint32Array(2 * this.#entries.length);
      larger.set(this.#entries);
      this.#entries = larger;
    }
    this.#entries[2 * this.#count] = relative;
    this.#entries[2 * this.#count + 1] = position;
    this.#count += 1;
  }

  /** Where to start looking for `offset`: the last entry at or before it, or else the start of the segment. */
  entryFor(offset: number): IndexEntry {
    const entry = this.#countUpTo(offset) - 1;
    if (entry < 0) return { offset: this.baseOffset, position: 0 };
    return { offset: this.baseOffset + this.#offset(entry), position: this.#position(entry) };
  }

  /** The position of an entry in the index file. */
  byteOf({ offset }: IndexEntry): number {
    return (this.#countUpTo(offset) - 1) * ENTRY_BYTES;
  }

  /** The position of the first indexed batch after `position`; undefined if there is none. */
  positionAfter(position: number): number | undefined {
    for (let entry = 0; entry < this.#count; entry++)
      if (this.#position(entry) > position) return this.#position(entry);
    return undefined;
  }

  #countUpTo(offset: number): number {
    const relative = offset - this.baseOffset;
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#offset(middle) <= relative) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  encode(): Uint8Array {
    const bytes = new Uint8Array(this.sizeBytes);
    const view = new DataView(bytes.buffer);
    for (let at = 0; at < 2 * this.#count; at++) view.setUint32(4 * at, this.#entries[at]!);
    return bytes;
  }

  /**
   * Returns undefined if the bytes are not a valid index for a segment of `segmentBytes`. The caller then rebuilds it.
   */
  static decode(baseOffset: number, bytes: Uint8Array, segmentBytes: number): OffsetIndex | undefined {
    if (bytes.byteLength % ENTRY_BYTES !== 0) return undefined;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const index = new OffsetIndex(baseOffset);
    let lastOffset = -1;
    let lastPosition = -1;
    for (let at = 0; at < bytes.byteLength; at += ENTRY_BYTES) {
      const offset = view.getUint32(at);
      const position = view.getUint32(at + 4);
      if (offset <= lastOffset || position <= lastPosition || position >= segmentBytes) return undefined;
      index.append(baseOffset + offset, position);
      lastOffset = offset;
      lastPosition = position;
    }
    return index;
  }

  #offset(entry: number): number {
    return this.#entries[2 * entry]!;
  }
  #position(entry: number): number {
    return this.#entries[2 * entry + 1]!;
  }
}
