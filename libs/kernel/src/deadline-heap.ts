/** A key and the time at which it is due. */
export interface DeadlineEntry<Key> {
  readonly key: Key;
  readonly atMs: number;
}

const MAX_STALE_ENTRIES = 64;

/**
 * Orders keys by deadline. Each key has at most one deadline. The heap sets no timers; its owner does.
 *
 * A replaced or deleted deadline stays in the binary heap until it reaches the top, or until stale entries outnumber
 * live ones and the heap is rebuilt. The order of equal deadlines is deterministic but unspecified.
 */
export class DeadlineHeap<Key> {
  readonly #heap: DeadlineEntry<Key>[] = [];
  readonly #byKey = new Map<Key, number>();

  /** The number of keys that have a deadline. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Sets or replaces the deadline of `key`. `undefined` removes it. */
  set(key: Key, atMs: number | undefined): void {
    if (atMs === undefined) this.#byKey.delete(key);
    else if (this.#byKey.get(key) !== atMs) {
      this.#byKey.set(key, atMs);
      this.#push({ key, atMs });
      if (this.#heap.length > 2 * this.#byKey.size + MAX_STALE_ENTRIES) this.#rebuild();
    }
  }

  /** Returns the entry with the earliest deadline, or undefined if there is none. */
  peek(): DeadlineEntry<Key> | undefined {
    for (let top = this.#heap[0]; top !== undefined; top = this.#heap[0]) {
      if (this.#byKey.get(top.key) === top.atMs) return top;
      this.#removeTop();
    }
    return undefined;
  }

  /** Removes and returns the entry with the earliest deadline. */
  pop(): DeadlineEntry<Key> | undefined {
    const top = this.peek();
    if (top === undefined) return undefined;
    this.#removeTop();
    this.#byKey.delete(top.key);
    return top;
  }

  /** Removes and returns the keys that are due at `nowMs`, earliest first. */
  takeDue(nowMs: number): Key[] {
    const keys: Key[] = [];
    for (let top = this.peek(); top !== undefined && top.atMs <= nowMs; top = this.peek()) {
      this.pop();
      keys.push(top.key);
    }
    return keys;
  }

  clear(): void {
    this.#heap.length = 0;
    this.#byKey.clear();
  }

  #rebuild(): void {
    this.#heap.length = 0;
    for (const [key, atMs] of this.#byKey) this.#push({ key, atMs });
  }

  #push(entry: DeadlineEntry<Key>): void {
    const heap = this.#heap;
    let index = heap.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (heap[parent]!.atMs <= entry.atMs) break;
      heap[index] = heap[parent]!;
      index = parent;
    }
    heap[index] = entry;
  }

  #removeTop(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let index = 0;
    for (let child = 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.atMs < heap[child]!.atMs) child += 1;
      if (last.atMs <= heap[child]!.atMs) break;
      heap[index] = heap[child]!;
      index = child;
    }
    heap[index] = last;
  }
}
