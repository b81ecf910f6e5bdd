/** Consumed slots are reclaimed once there are this many, and they make up half of the array. */
const COMPACT_FROM = 32;

/** A queue whose `push` and `shift` take amortized constant time, however long it is. */
export class Deque<Item> {
  /** The slots before the head are unused. An empty queue has no slots. */
  #items: (Item | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  peek(): Item | undefined {
    return this.#items[this.#head];
  }

  push(item: Item): void {
    // A literal has no spare capacity, and most queues never hold a second item.
    if (this.#items.length === 0) this.#items = [item];
    else this.#items.push(item);
  }

  shift(): Item | undefined {
    const items = this.#items;
    if (items.length <= 1) return items.pop();
    const item = items[this.#head];
    // A number keeps nothing alive, and an array of only numbers is stored unboxed.
    if (typeof item !== 'number') items[this.#head] = undefined;
    this.#head += 1;
    if (this.length === 0 || (this.#head >= COMPACT_FROM && this.#head >= this.length)) {
      this.#items = items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Removes and returns all items. */
  drain(): Item[] {
    const all = this.#items.slice(this.#head) as Item[];
    this.#items = [];
    this.#head = 0;
    return all;
  }

  /** Removes and returns the items that match. */
  removeWhere(matches: (item: Item) => boolean): Item[] {
    const removed: Item[] = [];
    const kept: Item[] = [];
    for (const item of this.drain()) (matches(item) ? removed : kept).push(item);
    this.#items = kept;
    return removed;
  }

  /** Keeps only the items that match. */
  retain(isKept: (item: Item) => boolean): void {
    this.#items = (this.#items.slice(this.#head) as Item[]).filter(isKept);
    this.#head = 0;
  }

  *[Symbol.iterator](): Iterator<Item> {
    for (let at = this.#head; at < this.#items.length; at++) yield this.#items[at] as Item;
  }
}
