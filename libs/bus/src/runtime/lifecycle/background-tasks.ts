/** Work of another library that uses the engine of a bus until the bus closes. */
export interface BackgroundTask {
  /** For the bus's health. */
  notices(): readonly string[];
  /** Resolves when the task no longer uses the engine. */
  stop(): Promise<void>;
}

export class BackgroundTasks {
  readonly #tasks = new Set<BackgroundTask>();
  #isStopped = false;

  get notices(): readonly string[] {
    return [...this.#tasks].flatMap((task) => task.notices());
  }

  /** Returns the function that removes the task. One that is added during a shutdown is stopped immediately. */
  add(task: BackgroundTask): () => void {
    this.#tasks.add(task);
    if (this.#isStopped) void this.stop();
    return () => void this.#tasks.delete(task);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.allSettled([...this.#tasks].map((task) => task.stop()));
  }
}
