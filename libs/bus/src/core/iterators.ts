/** What may be read item by item, one after the other. */
export type Items<T> = AsyncIterable<T> | Iterable<T>;

/** How to read it; undefined when it cannot be iterated. */
export function iteratorOf<T>(value: unknown): AsyncIterator<T> | Iterator<T> | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const items = value as Partial<AsyncIterable<T> & Iterable<T>>;
  return items[Symbol.asyncIterator]?.() ?? items[Symbol.iterator]?.();
}

/** Tells a source that nobody reads on. What it says to that is its own affair. */
export function closeIterator(items: AsyncIterator<unknown> | Iterator<unknown>): void {
  void (async () => await items.return?.())().catch(() => {});
}
