import { NONE, copied } from './rows.js';
import type { TenantJobs } from './tenant.js';

// The numbers of an entry.
const LOAD = 0;
const PASS = 1;
const NAME_START = 2;
const NAME_MIDDLE = 3;
const HANDLE = 4;
const ENTRY_SIZE = 5;

/** A double holds this many bytes of a name exactly. */
const NAME_PART_BYTES = 6;
/** The position of the entry that is being placed. The heap starts at 1. */
const MOVING = 0;

/**
 * A binary min-heap in the order of `goesBefore`. Its entries are copies of what that compares, in one array, because
 * following references to thousands of tenants misses the CPU's cache at every level. Most comparisons end at the name,
 * so an entry also has the first bytes of that.
 */
export class TenantHeap {
  size = 0;
  /** The number of items whose load is 0. */
  idle = 0;
  #entries = new Float64Array(2 * ENTRY_SIZE);
  /** By handle. An item keeps its handle while it is in the heap. */
  #positions = new Int32Array(2);
  readonly #items: (TenantJobs | undefined)[] = [];
  readonly #unusedHandles: number[] = [];

  get first(): TenantJobs | undefined {
    return this.size === 0 ? undefined : this.#itemAt(1);
  }

  /** Up to `count` items from the top of the heap. */
  top(count: number): TenantJobs[] {
    return Array.from({ length: Math.min(count, this.size) }, (_, at) => this.#itemAt(at + 1));
  }

  /** The number of items whose load is below `load`. It takes time in proportion to that number. */
  countBelow(load: number, position = 1): number {
    if (position > this.size || this.#loadAt(position) >= load) return 0;
    return 1 + this.countBelow(load, 2 * position) + this.countBelow(load, 2 * position + 1);
  }

  /** Adds the item, or moves it after its tenant's load or pass has changed. */
  put(item: TenantJobs): void {
    if (item.handle === NONE) this.#append(item);
    else if (this.#loadAt(this.#positions[item.handle]!) === 0) this.idle -= 1;
    if (item.tenant.load === 0) this.idle += 1;
    const position = this.#positions[item.handle]!;
    this.#entries[position * ENTRY_SIZE + LOAD] = item.tenant.load;
    this.#entries[position * ENTRY_SIZE + PASS] = item.tenant.pass;
    if (this.size > 1) this.#place(position, position);
  }

  /** The item must be in the heap. */
  remove(item: TenantJobs): void {
    const position = this.#positions[item.handle]!;
    const last = this.size--;
    if (this.#loadAt(position) === 0) this.idle -= 1;
    if (position !== last) this.#place(last, position);
    this.#items[item.handle] = undefined;
    this.#unusedHandles.push(item.handle);
    item.handle = NONE;
  }

  #append(item: TenantJobs): void {
    const position = ++this.size;
    if (position === this.#positions.length) {
      this.#positions = copied(this.#positions, new Int32Array(2 * position));
      this.#entries = copied(this.#entries, new Float64Array(2 * position * ENTRY_SIZE));
    }
    item.handle = this.#unusedHandles.pop() ?? this.#items.length;
    this.#items[item.handle] = item;
    this.#positions[item.handle] = position;
    this.#entries[position * ENTRY_SIZE + NAME_START] = namePart(item.tenant.bytes, 0);
    this.#entries[position * ENTRY_SIZE + NAME_MIDDLE] = namePart(item.tenant.bytes, NAME_PART_BYTES);
    this.#entries[position * ENTRY_SIZE + HANDLE] = item.handle;
  }

  /** Moves the entry at `from` into the hole at `start`, and on to where it belongs. */
  #place(from: number, start: number): void {
    const { size } = this;
    let hole = start;
    this.#move(from, MOVING);
    // An entry that moves down usually belongs at the bottom, so moving the hole there first halves the comparisons.
    if (hole === 1 || !this.#precedes(MOVING, hole >> 1)) {
      for (let child = 2 * hole; child <= size; child = 2 * hole) {
        if (child < size && this.#precedes(child + 1, child)) child += 1;
        this.#move(child, hole);
        hole = child;
      }
    }
    for (; hole > 1 && this.#precedes(MOVING, hole >> 1); hole >>= 1) this.#move(hole >> 1, hole);
    this.#move(MOVING, hole);
  }

  #move(from: number, to: number): void {
    const entries = this.#entries;
    const source = from * ENTRY_SIZE;
    const target = to * ENTRY_SIZE;
    entries[target + LOAD] = entries[source + LOAD]!;
    entries[target + PASS] = entries[source + PASS]!;
    entries[target + NAME_START] = entries[source + NAME_START]!;
    entries[target + NAME_MIDDLE] = entries[source + NAME_MIDDLE]!;
    this.#positions[(entries[target + HANDLE] = entries[source + HANDLE]!)] = to;
  }

  #precedes(a: number, b: number): boolean {
    const entries = this.#entries;
    for (let field = LOAD; field < HANDLE; field++) {
      const first = entries[a * ENTRY_SIZE + field]!;
      const second = entries[b * ENTRY_SIZE + field]!;
      if (first !== second) return first < second;
    }
    return this.#itemAt(a).tenant.sortKey < this.#itemAt(b).tenant.sortKey;
  }

  #loadAt(position: number): number {
    return this.#entries[position * ENTRY_SIZE + LOAD]!;
  }

  #itemAt(position: number): TenantJobs {
    return this.#items[this.#entries[position * ENTRY_SIZE + HANDLE]! | 0]!;
  }
}

/** A number that compares like some bytes of a name. Those after its end count as 0. */
function namePart(name: Uint8Array, from: number): number {
  let part = 0;
  for (let at = from; at < from + NAME_PART_BYTES; at++) part = 256 * part + (at < name.length ? name[at]! : 0);
  return part;
}
