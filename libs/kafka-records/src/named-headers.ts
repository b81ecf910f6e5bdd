import { EMPTY_BYTES, retainHiddenClass } from '@trunkline/kernel';
import { headerNameBytes } from './header-names.js';
import { headersAt } from './record-cursor.js';
import { VarintReader } from './varint.js';

/**
 * A record's headers as a map that searches the encoded bytes. Most consumers read only one or two headers, and
 * building a Map costs more than decoding the rest of the record, so a Map is built only for iteration.
 *
 * For a repeated name, the last value wins. A null value is returned as empty bytes.
 */
export class NamedHeaders implements ReadonlyMap<string, Uint8Array> {
  #reader: VarintReader;
  #at: number;
  /** A Bloom filter of the names, filled by the first lookup. Most lookups are for names that are absent. */
  #nameFilter = 0;
  /** The position and the length of each name, from the first lookup on. */
  #spans: number[] | undefined;
  #map: Map<string, Uint8Array> | undefined;

  /** `at` and `end` are the `headersAt` and `end` of a `RecordCursor`, which has validated the headers. */
  constructor(bytes: Uint8Array, at: number, end: number) {
    this.#reader = new VarintReader(bytes, at, end);
    this.#at = at;
  }

  get(name: string): Uint8Array | undefined {
    if (this.#map !== undefined) return this.#map.get(name);
    const wanted = headerNameBytes(name);
    const spans = this.#spans ?? this.#index();
    if ((this.#nameFilter & filterBitOf(wanted, 0, wanted.length)) === 0) return undefined;
    const reader = this.#reader;
    const { bytes } = reader;
    for (let at = spans.length - 2; at >= 0; at -= 2) {
      const nameAt = spans[at]!;
      if (spans[at + 1] !== wanted.length || !matchesAt(bytes, nameAt, wanted)) continue;
      const length = Math.max(0, reader.varintAt(nameAt + wanted.length));
      return new Uint8Array(bytes.buffer, bytes.byteOffset + reader.at, length);
    }
    return undefined;
  }

  /** Whether the header count and encoded size, including lengths and repeated names, are within the limits. */
  areWithin(countMax: number, bytesMax: number): boolean {
    return this.#reader.end - this.#at <= bytesMax && this.#reader.varintAt(this.#at) <= countMax;
  }

  get encodedBytes(): number {
    return this.#reader.end - this.#at;
  }

  /** Copies the encoded headers, so that they no longer retain their batch. */
  detach(): void {
    const bytes = new Uint8Array(this.#reader.bytes.subarray(this.#at, this.#reader.end));
    this.#reader = new VarintReader(bytes, 0, bytes.length);
    this.#at = 0;
    this.#spans = undefined;
    this.#map = undefined;
  }

  has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  get size(): number {
    return this.#all().size;
  }

  forEach(visit: (value: Uint8Array, name: string, all: this) => void, self?: unknown): void {
    this.#all().forEach((value, name) => visit.call(self, value, name, this));
  }

  keys(): MapIterator<string> {
    return this.#all().keys();
  }

  values(): MapIterator<Uint8Array> {
    return this.#all().values();
  }

  entries(): MapIterator<[string, Uint8Array]> {
    return this.#all().entries();
  }

  [Symbol.iterator](): MapIterator<[string, Uint8Array]> {
    return this.entries();
  }

  #index(): readonly number[] {
    const reader = this.#reader;
    const spans: number[] = [];
    for (let left = reader.varintAt(this.#at); left > 0; left--) {
      const nameBytes = reader.varint();
      spans.push(reader.at, nameBytes);
      this.#nameFilter |= filterBitOf(reader.bytes, reader.at, nameBytes);
      const valueBytes = Math.max(0, reader.varintAt(reader.at + nameBytes));
      reader.at += valueBytes;
    }
    return (this.#spans = spans);
  }

  #all(): ReadonlyMap<string, Uint8Array> {
    if (this.#map === undefined) {
      this.#map = new Map();
      for (const { key, value } of headersAt(this.#reader.bytes, this.#at)) this.#map.set(key, value ?? EMPTY_BYTES);
    }
    return this.#map;
  }
}

retainHiddenClass(new NamedHeaders(EMPTY_BYTES, 0, 0));

/**
 * Maps a name to one of the filter's 29 bits. With these factors, the names that the bus looks up in vain share no bit
 * with those that its messages usually have.
 */
function filterBitOf(bytes: Uint8Array, at: number, length: number): number {
  return length === 0 ? 1 : 1 << ((2 * length + 16 * bytes[at]! + bytes[at + length - 1]!) % 29);
}

export function matchesAt(bytes: Uint8Array, at: number, wanted: Uint8Array): boolean {
  for (let index = 0; index < wanted.length; index++) if (bytes[at + index] !== wanted[index]) return false;
  return true;
}
