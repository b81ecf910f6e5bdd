/** An item of output: its bytes, which the machine copies and journals, or a handle of the host's. */
export interface NewOutput {
  readonly value: Uint8Array | number;
  readonly bytes: number;
}

export interface OutputOrigin {
  readonly attempt: number;
  /** The lease that emitted it, and its position among that lease's items. They identify a repeated call. */
  readonly token: number;
  readonly indexInLease: number;
}

export interface StoredOutput extends NewOutput, OutputOrigin {}

/*
 * Packed items follow each other. An item is a uint32, which is twice its size plus 1 if it has a handle, and then its
 * bytes or the handle as a float64. Logs store this format.
 */
const HEADER_BYTES = 4;
const HANDLE_BYTES = 8;
const RANGE_MAX = { items: 1_000, bytes: 64 * 1_024 } as const;
/** Estimates for a range, and for the objects of its buffer. */
const RANGE_BYTES = 150;
const BUFFER_BYTES = 200;

/** Consecutive items of one lease's output, in one buffer or behind one handle. Its origin is that of the first. */
export class OutputRange implements OutputOrigin {
  readonly attempt: number;
  readonly token: number;
  readonly indexInLease: number;
  count = 0;
  /** The sum of the items' sizes. */
  bytes = 0;
  /** Defined once the packed items have been offloaded. */
  handle: number | undefined;
  /** An item has a handle of its own. Retention needs those, so the range stays in memory. */
  hasItemHandles = false;
  #view: DataView | undefined;
  #length = 0;

  constructor(
    readonly position: number,
    { attempt, token, indexInLease }: OutputOrigin,
  ) {
    this.attempt = attempt;
    this.token = token;
    this.indexInLease = indexInLease;
  }

  get end(): number {
    return this.position + this.count;
  }

  get sizeBytes(): number {
    return RANGE_BYTES + (this.#length === 0 ? 0 : BUFFER_BYTES + this.#length);
  }

  /** Empty once it has been offloaded. */
  get packed(): Uint8Array {
    return this.#view === undefined ? new Uint8Array(0) : new Uint8Array(this.#view.buffer, 0, this.#length);
  }

  /** Whether the item continues the range, and fits. */
  takes(item: StoredOutput): boolean {
    if (this.handle !== undefined || item.token !== this.token || item.attempt !== this.attempt) return false;
    if (item.indexInLease !== this.indexInLease + this.count) return false;
    return this.count < RANGE_MAX.items && this.#length + packedBytesOf(item) <= RANGE_MAX.bytes;
  }

  append(item: NewOutput): void {
    const { value, bytes } = item;
    const at = this.#length;
    const length = at + packedBytesOf(item);
    if (this.#view === undefined || length > this.#view.byteLength) {
      const grown = new Uint8Array(length + (at >>> 1));
      grown.set(this.packed);
      this.#view = new DataView(grown.buffer);
    }
    this.#length = length;
    this.count += 1;
    this.bytes += bytes;
    if (typeof value === 'number') {
      this.hasItemHandles = true;
      this.#view.setUint32(at, 2 * bytes + 1);
      this.#view.setFloat64(at + HEADER_BYTES, value);
    } else {
      this.#view.setUint32(at, 2 * value.length);
      this.packed.set(value, at + HEADER_BYTES);
    }
  }

  /** The items between two positions of the job's output, as views. An offloaded range returns none. */
  items(from: number = this.position, to: number = this.end): NewOutput[] {
    return unpackOutput(this.packed, from - this.position, to - this.position);
  }

  /** The item at this position must have a handle. */
  setItemHandle(position: number, handle: number): void {
    const view = this.#view!;
    let at = 0;
    for (let skipped = this.position; skipped < position; skipped++) at = endOfItem(view, at);
    view.setFloat64(at + HEADER_BYTES, handle);
  }

  offloadTo(handle: number): void {
    this.handle = handle;
    this.#view = undefined;
    this.#length = 0;
  }

  handles(): number[] {
    if (this.handle !== undefined) return [this.handle];
    return this.hasItemHandles ? this.items().flatMap(({ value }) => (typeof value === 'number' ? value : [])) : [];
  }

  /** Returns whether a handle has changed. */
  relocate(moves: ReadonlyMap<number, number>): boolean {
    if (!this.handles().some((handle) => moves.has(handle))) return false;
    if (this.handle !== undefined) this.handle = moves.get(this.handle);
    for (const [index, { value }] of this.items().entries()) {
      if (typeof value === 'number' && moves.has(value)) this.setItemHandle(this.position + index, moves.get(value)!);
    }
    return true;
  }
}

/** Decodes the packed items between two indexes. */
export function unpackOutput(packed: Uint8Array, from = 0, to = Infinity): NewOutput[] {
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const items: NewOutput[] = [];
  for (let at = 0, index = 0; at < packed.length && index < to; at = endOfItem(view, at), index++) {
    if (index < from) continue;
    const header = view.getUint32(at);
    const start = at + HEADER_BYTES;
    const bytes = header >>> 1;
    items.push({ value: header % 2 === 1 ? view.getFloat64(start) : packed.subarray(start, start + bytes), bytes });
  }
  return items;
}

/** The index of the first range that ends after a position, or the number of ranges. */
export function rangeIndexAt(ranges: readonly OutputRange[], position: number): number {
  let low = 0;
  for (let high = ranges.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (ranges[middle]!.end <= position) low = middle + 1;
    else high = middle;
  }
  return low;
}

function endOfItem(view: DataView, at: number): number {
  const header = view.getUint32(at);
  return at + HEADER_BYTES + (header % 2 === 1 ? HANDLE_BYTES : header >>> 1);
}

function packedBytesOf({ value }: NewOutput): number {
  return HEADER_BYTES + (typeof value === 'number' ? HANDLE_BYTES : value.length);
}
