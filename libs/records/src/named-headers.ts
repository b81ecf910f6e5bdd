import { EMPTY_BYTES } from '@trunkline/kernel';
import { headerNameBytes } from './header-names.js';
import { headersAt } from './record-cursor.js';
import { VarintReader } from './varint.js';

/**
 * A record's headers by name, looked up in its bytes: most readers ask for one or two, and a Map with a view for each costs
 * more than the rest of the record. The Map is made for whoever goes through all of them.
 *
 * Of a name that comes twice the last counts. A null value is empty here.
 */
export class NamedHeaders implements ReadonlyMap<string, Uint8Array> {
  readonly #reader: VarintReader;
  readonly #at: number;
  /** Of all names, once they were gone through: most that are asked for are not there. */
  #signs = ~0;
  #map: Map<string, Uint8Array> | undefined;

  /** From `headersAt` of a `RecordCursor`, which has seen that they are well formed, to the end of its record. */
  constructor(bytes: Uint8Array, at: number, end: number) {
    this.#reader = new VarintReader(bytes, at, end);
    this.#at = at;
  }

  get(name: string): Uint8Array | undefined {
    if (this.#map !== undefined) return this.#map.get(name);
    const wanted = headerNameBytes(name);
    if ((this.#signs & signOf(wanted, 0, wanted.length)) === 0) return undefined;
    this.#signs = 0;
    const reader = this.#reader;
    const { bytes } = reader;
    let from = -1;
    let length = 0;
    for (let left = reader.varintAt(this.#at); left > 0; left--) {
      const nameBytes = reader.varint();
      this.#signs |= signOf(bytes, reader.at, nameBytes);
      const isIt = nameBytes === wanted.length && standsAt(bytes, reader.at, wanted);
      const valueBytes = Math.max(0, reader.varintAt(reader.at + nameBytes));
      if (isIt) {
        from = reader.at;
        length = valueBytes;
      }
      reader.at += valueBytes;
    }
    return from < 0 ? undefined : new Uint8Array(bytes.buffer, bytes.byteOffset + from, length);
  }

  /** Whether they are so few and so short as they are written, lengths and repeated names included. None is read for it. */
  areWithin(countMax: number, bytesMax: number): boolean {
    return this.#reader.end - this.#at <= bytesMax && this.#reader.varintAt(this.#at) <= countMax;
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

  #all(): ReadonlyMap<string, Uint8Array> {
    if (this.#map === undefined) {
      this.#map = new Map();
      for (const { key, value } of headersAt(this.#reader.bytes, this.#at)) this.#map.set(key, value ?? EMPTY_BYTES);
    }
    return this.#map;
  }
}

/** One of 30 bits, the same for the same name. */
function signOf(bytes: Uint8Array, at: number, length: number): number {
  return length === 0 ? 1 : 1 << ((length + bytes[at + length - 1]!) % 30);
}

function standsAt(bytes: Uint8Array, at: number, wanted: Uint8Array): boolean {
  for (let place = 0; place < wanted.length; place++) if (bytes[at + place] !== wanted[place]) return false;
  return true;
}
