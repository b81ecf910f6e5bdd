/** A value's place in one of {@link KeyedLists}. */
export interface ListNode<T> {
  readonly key: string;
  readonly value: T;
  previous: ListNode<T> | undefined;
  next: ListNode<T> | undefined;
}

/** A doubly linked list for each key. An empty list takes no memory. */
export class KeyedLists<T> {
  #tails = new Map<string, ListNode<T>>();

  has(key: string): boolean {
    return this.#tails.has(key);
  }

  append(key: string, value: T): ListNode<T> {
    const previous = this.#tails.get(key);
    const node: ListNode<T> = { key, value, previous, next: undefined };
    if (previous !== undefined) previous.next = node;
    this.#tails.set(key, node);
    return node;
  }

  /** Returns the value that followed it. */
  remove({ key, previous, next }: ListNode<T>): T | undefined {
    if (previous !== undefined) previous.next = next;
    if (next !== undefined) next.previous = previous;
    else if (previous !== undefined) this.#tails.set(key, previous);
    else this.#tails.delete(key);
    // A Map that lives long retains its deleted entries, as `InFlight` explains. `InFlightMap` hashes too little of an id.
    if (this.#tails.size === 0) this.#tails = new Map();
    return next?.value;
  }
}
