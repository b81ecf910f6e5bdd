/** A synchronous or asynchronous iterable. */
export type Items<T> = AsyncIterable<T> | Iterable<T>;

/** The value's iterator, or undefined if it is not iterable. */
export function iteratorOf<T>(value: unknown): AsyncIterator<T> | Iterator<T> | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const items = value as Partial<AsyncIterable<T> & Iterable<T>>;
  return items[Symbol.asyncIterator]?.() ?? items[Symbol.iterator]?.();
}

/** Ends an iterator early, ignoring any error from its cleanup. */
export function closeIterator(items: AsyncIterator<unknown> | Iterator<unknown>): void {
  void (async () => await items.return?.())().catch(() => {});
}
