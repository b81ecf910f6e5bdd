/** The enqueues into sets that this process has in flight. A seal that overtook one could end its set early. */
export class PendingMembers {
  readonly #bySet = new Map<string, Set<Promise<unknown>>>();

  add(set: string, sending: Promise<unknown>): void {
    const pending = this.#bySet.get(set) ?? new Set();
    this.#bySet.set(set, pending.add(sending));
    const remove = (): void => {
      pending.delete(sending);
      if (pending.size === 0) this.#bySet.delete(set);
    };
    sending.then(remove, remove);
  }

  /** Resolves when those that are in flight now have settled. */
  async sent(set: string): Promise<void> {
    await Promise.allSettled(Array.from(this.#bySet.get(set) ?? []));
  }
}
