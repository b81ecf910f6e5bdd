/** Runs tasks with the same name sequentially, and tasks with different names concurrently. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<void>>();

  /** The names that have a running or waiting task. */
  get names(): Iterable<string> {
    return this.#last.keys();
  }

  /** Returns the task's result. The task starts synchronously if no other task has that name. */
  async run<T>(name: string, task: () => Promise<T>): Promise<T> {
    const before = this.#last.get(name);
    const running = before === undefined ? task() : before.then(task);
    const settled = running.then(
      () => {},
      () => {}, // The caller receives the error.
    );
    this.#last.set(name, settled);
    try {
      return await running;
    } finally {
      if (this.#last.get(name) === settled) this.#last.delete(name);
    }
  }

  /** Resolves when all current tasks have settled. */
  async settled(): Promise<void> {
    await Promise.all(this.#last.values());
  }
}
