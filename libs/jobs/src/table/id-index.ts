import { hashBytes } from './hashes.js';
import { release } from './release.js';
import { FREE, GROWTH_FACTOR, type Rows } from './rows.js';
import { SlotIndex } from './slot-index.js';
import { type Steps, forEachIndex } from './steps.js';

/** An entry is the id's hash (4 bytes), its length (2 bytes), and its UTF-8. */
const HEADER_BYTES = 6;
const LENGTH_AT = 4;
/** Position 0 means that a job has no id. */
const FIRST_AT = 1;

/** The ids of the tracked jobs. They share one byte array, because a million strings would take three times as much. */
export class IdIndex {
  liveBytes = 0;
  #bytes = new Uint8Array(256);
  #view = new DataView(this.#bytes.buffer);
  #end = FIRST_AT;
  readonly #index = new SlotIndex((slot) => this.#view.getUint32(this.rows.idAt[slot]!));
  readonly #matches = (slot: number, id: Uint8Array): boolean => this.compareTo(slot, id) === 0;

  constructor(
    private readonly rows: Rows,
    private readonly seed: number,
    private readonly onChanged: (slot: number) => void,
  ) {}

  /** `NONE` if no job has it. */
  find(id: Uint8Array): number {
    return this.#index.find(hashBytes(id, this.seed), id, this.#matches);
  }

  /** Valid until the next `set`. */
  get(slot: number): Uint8Array | undefined {
    const at = this.rows.idAt[slot]!;
    return at === 0 ? undefined : this.#bytes.subarray(at + HEADER_BYTES, at + this.#sizeAt(at));
  }

  set(slot: number, id: Uint8Array): void {
    this.load(slot, id, 0, id.length);
    this.#index.add(slot);
    this.onChanged(slot);
  }

  delete(slot: number): void {
    if (this.rows.idAt[slot] === 0) return;
    this.#index.remove(slot);
    this.unload(slot);
    this.onChanged(slot);
  }

  /** For a replay: stores an id that cannot be found until `buildIndex`. */
  load(slot: number, source: Uint8Array, from: number, length: number): void {
    const size = HEADER_BYTES + length;
    if (this.#end + size > this.#bytes.length) this.#reallocate(size);
    const at = this.#end;
    const bytes = this.#bytes;
    this.#view.setUint32(at, hashBytes(source, this.seed, from, from + length));
    this.#view.setUint16(at + LENGTH_AT, length);
    for (let index = 0; index < length; index++) bytes[at + HEADER_BYTES + index] = source[from + index]!;
    this.#end += size;
    this.liveBytes += size;
    this.rows.idAt[slot] = at;
  }

  /** Undoes `load`. */
  unload(slot: number): void {
    const at = this.rows.idAt[slot]!;
    if (at === 0) return;
    this.liveBytes -= this.#sizeAt(at);
    this.rows.idAt[slot] = 0;
  }

  /** Indexes the loaded ids. */
  *buildIndex(): Steps {
    const { idAt, end } = this.rows;
    let count = 0;
    for (let slot = 0; slot < end; slot++) if (idAt[slot] !== 0) count += 1;
    this.#index.reserve(count);
    yield* forEachIndex(end, (slot) => {
      if (idAt[slot] !== 0) this.#index.add(slot);
    });
  }

  /** Negative if the id of slot `a` sorts before that of `b`, bytewise. */
  compare(a: number, b: number): number {
    const bytes = this.#bytes;
    const atA = this.rows.idAt[a]!;
    const atB = this.rows.idAt[b]!;
    const size = Math.min(this.#sizeAt(atA), this.#sizeAt(atB));
    for (let index = HEADER_BYTES; index < size; index++) {
      const difference = bytes[atA + index]! - bytes[atB + index]!;
      if (difference !== 0) return difference;
    }
    return this.#sizeAt(atA) - this.#sizeAt(atB);
  }

  /** Negative if the slot's id sorts before `id`, bytewise. */
  compareTo(slot: number, id: Uint8Array): number {
    const at = this.rows.idAt[slot]!;
    const length = this.#sizeAt(at) - HEADER_BYTES;
    for (let index = 0; index < length && index < id.length; index++) {
      const difference = this.#bytes[at + HEADER_BYTES + index]! - id[index]!;
      if (difference !== 0) return difference;
    }
    return length - id.length;
  }

  startsWith(slot: number, prefix: Uint8Array): boolean {
    const at = this.rows.idAt[slot]!;
    if (this.#sizeAt(at) - HEADER_BYTES < prefix.length) return false;
    for (let index = 0; index < prefix.length; index++) {
      if (this.#bytes[at + HEADER_BYTES + index] !== prefix[index]) return false;
    }
    return true;
  }

  #sizeAt(at: number): number {
    return HEADER_BYTES + this.#view.getUint16(at + LENGTH_AT);
  }

  /** Drops the deleted ids if they are a quarter of the array. A byte for each slot pays for the next scan of the rows. */
  #reallocate(neededBytes: number): void {
    const { idAt, state, end } = this.rows;
    const isGrowing = 4 * this.liveBytes >= 3 * this.#end;
    const bytes = new Uint8Array((isGrowing ? GROWTH_FACTOR : 2) * (this.liveBytes + neededBytes) + end + FIRST_AT);
    if (isGrowing) bytes.set(this.#bytes.subarray(0, this.#end));
    else {
      this.#end = FIRST_AT;
      for (let slot = 0; slot < end; slot++) {
        const at = idAt[slot]!;
        if (at === 0 || state[slot] === FREE) continue;
        idAt[slot] = this.#end;
        for (let from = at, to = at + this.#sizeAt(at); from < to; from++) bytes[this.#end++] = this.#bytes[from]!;
      }
    }
    release(this.#bytes);
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}
