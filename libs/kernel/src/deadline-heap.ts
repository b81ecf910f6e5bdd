import { ObjectHeap } from './object-heap.js';

/** A key and the time at which it is due. */
export interface DeadlineEntry<Key> {
  readonly key: Key;
  readonly atMs: number;
}

interface Entry<Key> extends DeadlineEntry<Key> {
  atMs: number;
  heapIndex: number;
}

/** The order of an `ObjectHeap` of deadlines. V8 inlines the comparison only while the heaps in use share one function. */
export function isDueEarlier(a: { readonly atMs: number }, b: { readonly atMs: number }): boolean {
  return a.atMs < b.atMs;
}

/**
 * Orders keys by deadline. Each key has at most one deadline. The heap sets no timers; its owner does.
 *
 * The order of equal deadlines is deterministic but unspecified.
 */
export class DeadlineHeap<Key> {
  readonly #heap = new ObjectHeap<Entry<Key>>(isDueEarlier);
  readonly #byKey = new Map<Key, Entry<Key>>();

  /** The number of keys that have a deadline. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Sets or replaces the deadline of `key`. `undefined` removes it. */
  set(key: Key, atMs: number | undefined): void {
    let entry = this.#byKey.get(key);
    if (entry?.atMs === atMs) return;
    if (atMs === undefined) {
      this.#heap.remove(entry!);
      this.#byKey.delete(key);
      return;
    }
    if (entry === undefined) this.#byKey.set(key, (entry = { key, atMs, heapIndex: -1 }));
    entry.atMs = atMs;
    this.#heap.put(entry);
  }

  /** Returns the entry with the earliest deadline, or undefined if there is none. */
  peek(): DeadlineEntry<Key> | undefined {
    const { first } = this.#heap;
    return first && { key: first.key, atMs: first.atMs };
  }

  /** Removes and returns the entry with the earliest deadline. */
  pop(): DeadlineEntry<Key> | undefined {
    const top = this.peek();
    if (top !== undefined) this.set(top.key, undefined);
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
    this.#heap.clear();
    this.#byKey.clear();
  }
}
