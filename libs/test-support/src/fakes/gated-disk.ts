import type { Disk, DiskFile } from '@trunkline/kernel';

/** The operations that can be held. */
export type GatedAct = 'sync' | 'read';

/**
 * A disk on which syncs or reads of matching files block between `hold` and `release`. Everything else goes straight to
 * the inner disk.
 */
export class GatedDisk implements Disk {
  #path: RegExp | undefined;
  #act: GatedAct = 'sync';
  #waiting: (() => void)[] = [];

  constructor(private readonly inner: Disk) {}

  /** The number of blocked operations. */
  get held(): number {
    return this.#waiting.length;
  }

  /** Blocks this operation on matching files from now on. */
  hold(act: GatedAct = 'sync', path: RegExp = /\.log$/): void {
    this.#act = act;
    this.#path = path;
  }

  /** Releases the currently blocked operations. Later ones still block. */
  step(): void {
    for (const go of this.#waiting.splice(0)) go();
  }

  /** Releases all operations, and stops blocking. */
  release(): void {
    this.#path = undefined;
    this.step();
  }

  async open(path: string): Promise<DiskFile> {
    const file = await this.inner.open(path);
    return {
      size: () => file.size(),
      read: async (at, length) => {
        await this.#gate('read', path);
        return file.read(at, length);
      },
      write: (at, chunks) => file.write(at, chunks),
      writeNow: (at, chunks) => file.writeNow(at, chunks),
      truncate: (size) => file.truncate(size),
      sync: async () => {
        await this.#gate('sync', path);
        await file.sync();
      },
      close: () => file.close(),
    };
  }

  async #gate(act: GatedAct, path: string): Promise<void> {
    if (this.#act === act && this.#path?.test(path) === true) {
      await new Promise<void>((go) => this.#waiting.push(go));
    }
  }

  list(dir: string): Promise<readonly string[]> {
    return this.inner.list(dir);
  }
  makeDir(dir: string): Promise<void> {
    return this.inner.makeDir(dir);
  }
  rename(from: string, to: string): Promise<void> {
    return this.inner.rename(from, to);
  }
  remove(path: string): Promise<void> {
    return this.inner.remove(path);
  }
  syncDir(dir: string): Promise<void> {
    return this.inner.syncDir(dir);
  }
  space(dir: string): Promise<{ readonly freeBytes: number; readonly totalBytes: number }> {
    return this.inner.space(dir);
  }
  lock(path: string): Promise<{ release(): Promise<void> }> {
    return this.inner.lock(path);
  }
}
