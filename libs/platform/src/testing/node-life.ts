import type { Clock, Disk, DiskFile, Timer } from '@trunkline/kernel';

/**
 * Wraps the disk and clock of an in-process node so that it can be killed. After `end`, the node is frozen in the
 * middle of whatever it was doing, like a killed process. Unsynced writes remain, as they would in the page cache.
 */
export class NodeLife {
  #ended = false;
  readonly #running = new Set<Promise<unknown>>();
  /** The files and locks that the operating system would release for a dead process. */
  readonly #held = new Set<() => Promise<void>>();
  readonly #timers = new Set<Timer>();

  get ended(): boolean {
    return this.#ended;
  }

  /**
   * Stops all timers and new disk operations. Resolves when running operations have finished and locks are released.
   */
  async end(): Promise<void> {
    this.#ended = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
    while (this.#running.size > 0) await Promise.allSettled(this.#running);
    for (const release of this.#held) await release().catch(() => {});
    this.#held.clear();
  }

  clock(inner: Clock): Clock {
    return {
      nowMs: () => inner.nowMs(),
      monotonicMs: () => inner.monotonicMs(),
      after: (delayMs, run) => this.#after(inner, delayMs, run),
    };
  }

  disk(inner: Disk): Disk {
    return {
      open: (path) => this.#run(async () => this.#file(await inner.open(path))),
      list: (dir) => this.#run(() => inner.list(dir)),
      makeDir: (dir) => this.#run(() => inner.makeDir(dir)),
      rename: (from, to) => this.#run(() => inner.rename(from, to)),
      remove: (path) => this.#run(() => inner.remove(path)),
      syncDir: (dir) => this.#run(() => inner.syncDir(dir)),
      space: (dir) => this.#run(() => inner.space(dir)),
      lock: (path) =>
        this.#run(async () => {
          const lock = await inner.lock(path);
          return { release: this.#trackRelease(() => lock.release()) };
        }),
    };
  }

  #after(inner: Clock, delayMs: number, run: () => void): Timer {
    if (this.#ended) return { cancel() {} };
    const timer = inner.after(delayMs, () => {
      this.#timers.delete(timer);
      if (!this.#ended) run();
    });
    this.#timers.add(timer);
    return {
      cancel: () => {
        this.#timers.delete(timer);
        timer.cancel();
      },
    };
  }

  #file(file: DiskFile): DiskFile {
    return {
      size: () => this.#run(() => file.size()),
      ...(file.modifiedAtMs !== undefined && { modifiedAtMs: () => this.#run(() => file.modifiedAtMs!()) }),
      read: (at, length) => this.#run(() => file.read(at, length)),
      write: (at, chunks) => this.#run(() => file.write(at, chunks)),
      writeNow: (at, chunks) => {
        if (!this.#ended) file.writeNow(at, chunks);
      },
      truncate: (size) => this.#run(() => file.truncate(size)),
      sync: () => this.#run(() => file.sync()),
      close: this.#trackRelease(() => file.close()),
    };
  }

  #trackRelease(release: () => Promise<void>): () => Promise<void> {
    this.#held.add(release);
    return () => {
      if (!this.#ended) this.#held.delete(release);
      return this.#run(release);
    };
  }

  /** After `end`, no operation starts and no caller is resumed. */
  async #run<T>(operation: () => Promise<T>): Promise<T> {
    if (this.#ended) return new Promise<T>(() => {});
    const running = operation();
    this.#running.add(running);
    try {
      return await running;
    } finally {
      this.#running.delete(running);
      if (this.#ended) await new Promise<never>(() => {});
    }
  }
}
