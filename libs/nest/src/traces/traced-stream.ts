/**
 * Iterates a streamed response inside its span. A generator runs only during `next()`, so each call must enter the
 * span.
 */
export class TracedStream implements AsyncIterableIterator<unknown> {
  readonly #items: AsyncIterator<unknown> | Iterator<unknown>;

  constructor(
    items: AsyncIterable<unknown> | Iterable<unknown>,
    readonly runInSpan: <T>(run: () => T) => T,
    /** Called when the stream ends, with the error if it failed. */
    readonly onEnd: (reason?: unknown) => void,
  ) {
    this.#items = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<unknown>> {
    try {
      const next = await this.runInSpan(() => this.#items.next());
      if (next.done === true) this.onEnd();
      return next;
    } catch (reason) {
      this.onEnd(reason);
      throw reason;
    }
  }

  async return(): Promise<IteratorResult<unknown>> {
    try {
      await this.runInSpan(() => this.#items.return?.());
    } finally {
      this.onEnd();
    }
    return { done: true, value: undefined };
  }
}

/** Whether a handler returned an iterable. */
export function isIterable(result: unknown): result is AsyncIterable<unknown> | Iterable<unknown> {
  return typeof result === 'object' && result !== null && (Symbol.asyncIterator in result || Symbol.iterator in result);
}
