const PAGE_SLOTS = 256;

interface Page {
  bytes: Uint8Array;
  end: number;
  liveBytes: number;
  readonly starts: Uint32Array;
  /** 0 for a slot without a value. */
  readonly lengths: Uint32Array;
}

/** A non-empty byte string for any slot, outside the heap. Neighbours share a page, so a compaction is short. */
export class SlotBytes {
  sizeBytes = 0;
  readonly #pages = new Map<number, Page>();

  /** Returns a view. */
  get(slot: number): Uint8Array | undefined {
    const page = this.sizeBytes === 0 ? undefined : this.#pages.get(Math.floor(slot / PAGE_SLOTS));
    const at = slot % PAGE_SLOTS;
    if (page === undefined || page.lengths[at] === 0) return undefined;
    return page.bytes.subarray(page.starts[at], page.starts[at]! + page.lengths[at]!);
  }

  /** Copies the value. The slot must have none. */
  add(slot: number, value: Uint8Array): void {
    const number = Math.floor(slot / PAGE_SLOTS);
    let page = this.#pages.get(number);
    if (page === undefined) {
      const [starts, lengths] = [new Uint32Array(PAGE_SLOTS), new Uint32Array(PAGE_SLOTS)];
      this.#pages.set(number, (page = { bytes: new Uint8Array(0), end: 0, liveBytes: 0, starts, lengths }));
    }
    if (page.end + value.length > page.bytes.length) compact(page, value.length);
    page.bytes.set(value, page.end);
    page.starts[slot % PAGE_SLOTS] = page.end;
    page.lengths[slot % PAGE_SLOTS] = value.length;
    page.end += value.length;
    page.liveBytes += value.length;
    this.sizeBytes += value.length;
  }

  delete(slot: number): void {
    const length = this.get(slot)?.length;
    if (length === undefined) return;
    const number = Math.floor(slot / PAGE_SLOTS);
    const page = this.#pages.get(number)!;
    page.lengths[slot % PAGE_SLOTS] = 0;
    page.liveBytes -= length;
    this.sizeBytes -= length;
    if (page.liveBytes === 0) this.#pages.delete(number);
    else if (3 * page.liveBytes < page.bytes.length) compact(page, 0);
  }
}

function compact(page: Page, neededBytes: number): void {
  const { bytes, starts, lengths } = page;
  page.bytes = new Uint8Array(Math.ceil(1.5 * (page.liveBytes + neededBytes)));
  page.end = 0;
  for (let at = 0; at < PAGE_SLOTS; at++) {
    if (lengths[at] === 0) continue;
    page.bytes.set(bytes.subarray(starts[at], starts[at]! + lengths[at]!), page.end);
    starts[at] = page.end;
    page.end += lengths[at]!;
  }
}
