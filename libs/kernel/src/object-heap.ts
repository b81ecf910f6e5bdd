const NONE = -1;

interface HeapItem {
  /** -1 while it is in no heap. */
  heapIndex: number;
}

/** A binary min-heap of objects that know their position. */
export class ObjectHeap<Item extends HeapItem> {
  readonly #items: Item[] = [];

  constructor(private readonly precedes: (a: Item, b: Item) => boolean) {}

  get size(): number {
    return this.#items.length;
  }

  get first(): Item | undefined {
    return this.#items[0];
  }

  /** Adds the item, or moves it after its order has changed. */
  put(item: Item): void {
    this.#place(item, item.heapIndex === NONE ? this.#items.push(item) - 1 : item.heapIndex);
  }

  /** Does nothing if the item is in no heap. */
  remove(item: Item): void {
    if (item.heapIndex === NONE) return;
    const last = this.#items.pop()!;
    if (last !== item) this.#place(last, item.heapIndex);
    item.heapIndex = NONE;
  }

  clear(): void {
    for (const item of this.#items.splice(0)) item.heapIndex = NONE;
  }

  #place(item: Item, from: number): void {
    const items = this.#items;
    let hole = from;
    // An item that moves down usually belongs at the bottom, so moving the hole there first halves the comparisons.
    if (hole === 0 || !this.precedes(item, items[(hole - 1) >> 1]!)) {
      for (let child = 2 * hole + 1; child < items.length; child = 2 * hole + 1) {
        if (child + 1 < items.length && this.precedes(items[child + 1]!, items[child]!)) child += 1;
        (items[hole] = items[child]!).heapIndex = hole;
        hole = child;
      }
    }
    for (let parent = (hole - 1) >> 1; hole > 0 && this.precedes(item, items[parent]!); parent = (hole - 1) >> 1) {
      (items[hole] = items[parent]!).heapIndex = hole;
      hole = parent;
    }
    (items[hole] = item).heapIndex = hole;
  }
}
