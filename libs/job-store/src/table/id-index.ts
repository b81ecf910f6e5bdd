import { hashBytes } from './hashes.js';
import { release } from './release.js';
import { FREE, type Rows } from './rows.js';
import { SlotIndex } from './slot-index.js';
import { type Steps, forEachIndex } from './steps.js';

/** An entry is the id's hash (4 bytes), its length (2 bytes), and its UTF-8. */
const HEADER_BYTES = 6;
const LENGTH_AT = 4;
/** Position 0 means that a job has no id. */
const FIRST_AT = 1;
/** Consecutive slots share a page. Copying one array with millions of ids would stall the event loop. */
const PAGE_BITS = 17;
const PAGE_BYTES_MIN = 256;

class Page {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  end = FIRST_AT;
  liveBytes = 0;

  constructor(capacityBytes: number) {
    this.bytes = new Uint8Array(capacityBytes);
    this.view = new DataView(this.bytes.buffer);
  }

  sizeAt(at: number): number {
    return HEADER_BYTES + this.view.getUint16(at + LENGTH_AT);
  }
}

/** The ids of the tracked jobs. They share byte arrays, because a million strings would take three times as much. */
export class IdIndex {
  liveBytes = 0;
  readonly #pages: Page[] = [];
  readonly #index = new SlotIndex((slot) => this.#pageOf(slot).view.getUint32(this.rows.idAt[slot]!));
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
    if (at === 0) return undefined;
    const page = this.#pageOf(slot);
    return page.bytes.subarray(at + HEADER_BYTES, at + page.sizeAt(at));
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
    let page = this.#pageOf(slot);
    if (page.end + size > page.bytes.length) page = this.#reallocate(slot >>> PAGE_BITS, size);
    const { bytes, view, end: at } = page;
    view.setUint32(at, hashBytes(source, this.seed, from, from + length));
    view.setUint16(at + LENGTH_AT, length);
    for (let index = 0; index < length; index++) bytes[at + HEADER_BYTES + index] = source[from + index]!;
    page.end += size;
    page.liveBytes += size;
    this.liveBytes += size;
    this.rows.idAt[slot] = at;
  }

  /** Undoes `load`. */
  unload(slot: number): void {
    const at = this.rows.idAt[slot]!;
    if (at === 0) return;
    const page = this.#pageOf(slot);
    page.liveBytes -= page.sizeAt(at);
    this.liveBytes -= page.sizeAt(at);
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
    const pageA = this.#pageOf(a);
    const pageB = this.#pageOf(b);
    const atA = this.rows.idAt[a]!;
    const atB = this.rows.idAt[b]!;
    const size = Math.min(pageA.sizeAt(atA), pageB.sizeAt(atB));
    for (let index = HEADER_BYTES; index < size; index++) {
      const difference = pageA.bytes[atA + index]! - pageB.bytes[atB + index]!;
      if (difference !== 0) return difference;
    }
    return pageA.sizeAt(atA) - pageB.sizeAt(atB);
  }

  /** Negative if the slot's id sorts before `id`, bytewise. */
  compareTo(slot: number, id: Uint8Array): number {
    const at = this.rows.idAt[slot]!;
    const page = this.#pageOf(slot);
    const length = page.sizeAt(at) - HEADER_BYTES;
    for (let index = 0; index < length && index < id.length; index++) {
      const difference = page.bytes[at + HEADER_BYTES + index]! - id[index]!;
      if (difference !== 0) return difference;
    }
    return length - id.length;
  }

  startsWith(slot: number, prefix: Uint8Array): boolean {
    const at = this.rows.idAt[slot]!;
    const page = this.#pageOf(slot);
    if (page.sizeAt(at) - HEADER_BYTES < prefix.length) return false;
    for (let index = 0; index < prefix.length; index++) {
      if (page.bytes[at + HEADER_BYTES + index] !== prefix[index]) return false;
    }
    return true;
  }

  /** A new page will probably need as much as the one before it. */
  #pageOf(slot: number): Page {
    const number = slot >>> PAGE_BITS;
    return (this.#pages[number] ??= new Page(PAGE_BYTES_MIN + (this.#pages[number - 1]?.liveBytes ?? 0)));
  }

  /** Drops the deleted ids if they are a quarter of the page. A byte for each slot pays for the next scan of its rows. */
  #reallocate(number: number, neededBytes: number): Page {
    const { idAt, state } = this.rows;
    const previous = this.#pages[number]!;
    const firstSlot = number << PAGE_BITS;
    const endSlot = Math.min(this.rows.end, firstSlot + (1 << PAGE_BITS));
    const page = new Page(2 * (previous.liveBytes + neededBytes) + endSlot - firstSlot + FIRST_AT);
    page.liveBytes = previous.liveBytes;
    if (4 * previous.liveBytes >= 3 * previous.end) {
      page.bytes.set(previous.bytes.subarray(0, previous.end));
      page.end = previous.end;
    } else {
      for (let slot = firstSlot; slot < endSlot; slot++) {
        const at = idAt[slot]!;
        if (at === 0 || state[slot] === FREE) continue;
        idAt[slot] = page.end;
        for (let from = at, to = at + previous.sizeAt(at); from < to; from++)
          page.bytes[page.end++] = previous.bytes[from]!;
      }
    }
    release(previous.bytes);
    return (this.#pages[number] = page);
  }
}
