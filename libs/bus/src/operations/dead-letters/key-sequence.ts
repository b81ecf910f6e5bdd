/** Runs the tasks of one key one after another, and those of different keys concurrently. */
export class KeySequence {
  readonly #last = new Map<string, Promise<unknown>>();

  run<T>(key: string | undefined, task: () => Promise<T>): Promise<T> {
    if (key === undefined) return task();
    // A task fails with its predecessor, so that it does not overtake it.
    const result = this.#last.get(key)?.then(task) ?? task();
    this.#last.set(key, result);
    return result;
  }
}
