/**
 * The kinds of event that this process has handlers for in one group. The empty kind stands for the topic's own handler.
 * It outlives those handlers, so it must not refer to them.
 */
export class GroupKinds {
  readonly #open = new Set<string>();
  /** Their handlers have closed, and their events wait for new ones. */
  readonly #closed = new Set<string>();

  constructor(readonly group: string) {}

  /** The kinds that have a handler now. */
  get kinds(): readonly string[] {
    return [...this.#open];
  }

  /** Whether an event of this kind runs or waits here, instead of being skipped. */
  expects(kind: string): boolean {
    return this.#open.has(kind) || this.#open.has('') || this.#closed.has(kind) || this.#closed.has('');
  }

  isClosed(kind: string): boolean {
    return this.#closed.has(kind);
  }

  add(kind: string): void {
    this.#open.add(kind);
    this.#closed.delete(kind);
  }

  remove(kind: string, keepsEvents: boolean): void {
    this.#open.delete(kind);
    if (keepsEvents) this.#closed.add(kind);
  }
}
