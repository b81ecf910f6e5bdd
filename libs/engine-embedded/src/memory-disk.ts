import type { Disk, DiskFile } from '@trunkline/kernel';

const PAGE_BYTES = 65_536;

/** An error with a file system error code. */
class MemoryDiskError extends Error {
  constructor(
    readonly code: 'ENOENT' | 'ENOTDIR' | 'EISDIR' | 'ENOSPC' | 'ELOCKED',
    what: string,
  ) {
    super(`${code}: ${what}`);
    this.name = 'MemoryDiskError';
  }
}

/** The entries of a directory, by name. */
type Directory = Map<string, MemoryFile | Directory>;

/**
 * An in-memory file system. Pages are allocated on write, so holes use no memory. The cost of a directory operation
 * does not depend on other directories, because a broker has one per partition.
 */
export class MemoryDisk implements Disk {
  readonly #root: Directory = new Map();
  readonly #locks = new Set<string>();
  readonly #volume: Volume;

  /** Writes fail with `ENOSPC` once the files hold `maxBytes`. */
  constructor(maxBytes: number) {
    this.#volume = new Volume(maxBytes);
  }

  async open(path: string): Promise<DiskFile> {
    const dir = this.#directory(parentOf(path));
    const found = dir.get(nameOf(path));
    if (found instanceof Map) throw new MemoryDiskError('EISDIR', path);
    const file = found ?? new MemoryFile(this.#volume);
    if (found === undefined) dir.set(nameOf(path), file);
    return file;
  }

  async list(dir: string): Promise<readonly string[]> {
    return [...this.#directory(dir).keys()].toSorted();
  }

  async makeDir(path: string): Promise<void> {
    let dir = this.#root;
    for (const name of namesIn(path)) {
      const found = dir.get(name);
      if (found instanceof MemoryFile) throw new MemoryDiskError('ENOTDIR', `${path}: ${name} is a file`);
      const next: Directory = found ?? new Map();
      if (found === undefined) dir.set(name, next);
      dir = next;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    const source = this.#directory(parentOf(from));
    const moved = source.get(nameOf(from));
    if (moved === undefined) throw new MemoryDiskError('ENOENT', from);
    const target = this.#directory(parentOf(to));
    if (target.get(nameOf(to)) === moved) return;
    await this.remove(to);
    source.delete(nameOf(from));
    target.set(nameOf(to), moved);
  }

  async remove(path: string): Promise<void> {
    const dir = this.#find(parentOf(path));
    const found = this.#find(path);
    if (!(dir instanceof Map) || found === undefined) return;
    dir.delete(nameOf(path));
    for (const file of filesIn(found)) file.drop();
  }

  async syncDir(): Promise<void> {}

  async space(): Promise<{ readonly freeBytes: number; readonly totalBytes: number }> {
    return { freeBytes: this.#volume.freeBytes, totalBytes: this.#volume.maxBytes };
  }

  async lock(path: string): Promise<{ release(): Promise<void> }> {
    if (this.#locks.has(path)) throw new MemoryDiskError('ELOCKED', `${path} is locked`);
    this.#locks.add(path);
    return { release: async () => void this.#locks.delete(path) };
  }

  #directory(path: string): Directory {
    const found = this.#find(path);
    if (found instanceof Map) return found;
    throw new MemoryDiskError('ENOENT', `${path} is not a directory`);
  }

  #find(path: string): MemoryFile | Directory | undefined {
    let found: MemoryFile | Directory | undefined = this.#root;
    for (const name of namesIn(path)) found = found instanceof Map ? found.get(name) : undefined;
    return found;
  }
}

function* filesIn(entry: MemoryFile | Directory): Iterable<MemoryFile> {
  if (entry instanceof MemoryFile) yield entry;
  else for (const inside of entry.values()) yield* filesIn(inside);
}

/** Counts the pages of all files of a disk. */
class Volume {
  #pages = 0;

  constructor(readonly maxBytes: number) {}

  get freeBytes(): number {
    return Math.max(0, this.maxBytes - this.#pages * PAGE_BYTES);
  }

  allocate(): Uint8Array {
    if (this.freeBytes < PAGE_BYTES) {
      throw new MemoryDiskError('ENOSPC', `the memory disk is full at ${this.maxBytes} bytes; raise memory.maxBytes`);
    }
    this.#pages += 1;
    return new Uint8Array(PAGE_BYTES);
  }

  free(pages: number): void {
    this.#pages -= pages;
  }
}

class MemoryFile implements DiskFile {
  readonly #pages = new Map<number, Uint8Array>();
  #size = 0;

  constructor(private readonly volume: Volume) {}

  async size(): Promise<number> {
    return this.#size;
  }

  async read(at: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(Math.max(0, Math.min(length, this.#size - at)));
    for (let done = 0; done < bytes.byteLength;) {
      const [page, from] = pageOf(at + done);
      const count = Math.min(PAGE_BYTES - from, bytes.byteLength - done);
      const held = this.#pages.get(page);
      if (held !== undefined) bytes.set(held.subarray(from, from + count), done);
      done += count;
    }
    return bytes;
  }

  async write(at: number, chunks: readonly Uint8Array[]): Promise<void> {
    this.writeNow(at, chunks);
  }

  writeNow(at: number, chunks: readonly Uint8Array[]): void {
    let to = at;
    for (const chunk of chunks) {
      for (let done = 0; done < chunk.byteLength;) {
        const [page, from] = pageOf(to);
        const count = Math.min(PAGE_BYTES - from, chunk.byteLength - done);
        this.#pageAt(page).set(chunk.subarray(done, done + count), from);
        done += count;
        to += count;
        if (to > this.#size) this.#size = to;
      }
    }
  }

  async truncate(size: number): Promise<void> {
    if (size < this.#size) {
      const [last, from] = pageOf(size);
      const firstFreed = from === 0 ? last : last + 1;
      let freed = 0;
      for (const page of this.#pages.keys()) if (page >= firstFreed && this.#pages.delete(page)) freed += 1;
      this.volume.free(freed);
      if (from > 0) this.#pages.get(last)?.fill(0, from);
    }
    this.#size = size;
  }

  async sync(): Promise<void> {}

  async close(): Promise<void> {}

  /** Frees the pages of a removed file. Open handles must not be used afterwards. */
  drop(): void {
    this.volume.free(this.#pages.size);
    this.#pages.clear();
    this.#size = 0;
  }

  #pageAt(page: number): Uint8Array {
    let held = this.#pages.get(page);
    if (held === undefined) this.#pages.set(page, (held = this.volume.allocate()));
    return held;
  }
}

function pageOf(at: number): [page: number, from: number] {
  return [Math.floor(at / PAGE_BYTES), at % PAGE_BYTES];
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

function namesIn(path: string): readonly string[] {
  return path.split('/').filter((name) => name !== '');
}
