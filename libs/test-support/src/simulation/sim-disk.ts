import { byteLength, type Disk, type DiskFile } from '@trunkline/kernel';
import { type CrashOdds, SimInode } from './sim-disk-file.js';
import { SimDir, SimNames } from './sim-disk-names.js';
import { SimRandom } from './sim-random.js';

/** The disk operations, for fault injection. */
export type DiskAct =
  'open' | 'read' | 'write' | 'truncate' | 'sync' | 'rename' | 'remove' | 'syncDir' | 'makeDir' | 'list';

export interface SimDiskOptions {
  readonly seed: number;
  readonly capacityBytes?: number;
  /** Operations take a random number of microtasks up to this, so that they overtake each other. */
  readonly jitter?: number;
  /**
   * Replaces `jitter`: each asynchronous operation first awaits this. If it never settles, the operation never happens.
   */
  readonly pace?: (act: DiskAct, path: string) => Promise<void>;
  readonly odds?: Partial<CrashOdds>;
}

/** An error of the simulated disk, with the code of a real one. */
export class SimDiskFault extends Error {
  constructor(
    readonly code: string,
    detail: string,
  ) {
    super(`${code}: ${detail}`);
    this.name = 'SimDiskFault';
  }
}

const MODIFYING_OPERATIONS: ReadonlySet<DiskAct> = new Set([
  'write',
  'truncate',
  'sync',
  'rename',
  'remove',
  'syncDir',
  'makeDir',
]);

/**
 * An in-memory disk that loses what a real one may lose, as decided by a seed: content before `sync`, in 512-byte
 * sectors, and directory entries before `syncDir`. `crash` simulates a power failure, and `kill` only the end of the
 * process. Both invalidate all open files and locks. Give the code under test `process()`, so that a killed process's
 * pending work cannot reach the disk.
 */
export class SimDisk implements Disk {
  /** The number of modifying operations so far. */
  acts = 0;
  /** The power fails after this many modifying operations. Later ones reject until {@link crash} or {@link kill}. */
  powerFailsAt = Number.POSITIVE_INFINITY;
  capacityBytes: number;
  readonly random: SimRandom;
  readonly #odds: CrashOdds;
  readonly #jitter: number;
  readonly #pace: SimDiskOptions['pace'];
  readonly #names = new SimNames();
  readonly #locks = new Set<string>();
  #life = 0;
  #faults: { readonly act: DiskAct; readonly path: RegExp; readonly code: string; times: number }[] = [];

  constructor(options: SimDiskOptions) {
    this.random = new SimRandom(options.seed);
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.#jitter = options.jitter ?? 0;
    this.#pace = options.pace;
    this.#odds = { keptPercent: 50, garbagePercent: 0, ...options.odds };
  }

  /** Simulates a power failure and a reboot. Data that is not durable may be lost. */
  crash(): void {
    const files = new Set(this.#names.files());
    this.#names.crash(this.random, this.#odds.keptPercent);
    for (const file of this.#names.files()) files.add(file);
    for (const file of files) file.crash(this.random, this.#odds);
    this.kill();
  }

  /** Simulates SIGKILL: the process ends, and the page cache survives. */
  kill(): void {
    this.#life += 1;
    this.#locks.clear();
    this.powerFailsAt = Number.POSITIVE_INFINITY;
  }

  /**
   * Fails the next `times` operations of this kind on matching paths. A failed sync loses what it should have saved.
   */
  fail(act: DiskAct, path: RegExp, code: string, times = 1): void {
    this.#faults.push({ act, path, code, times });
  }

  /** Removes the injected faults that have not fired yet. */
  heal(): void {
    this.#faults = [];
  }

  /** Flips a bit, both in the page cache and on the disk. */
  flip(path: string, at: number, bit: number): void {
    const { cached, durable } = this.#file(path);
    cached[at]! ^= 1 << bit;
    if (at < durable.byteLength) durable[at]! ^= 1 << bit;
  }

  /** The current content of a file, for assertions. */
  peek(path: string): Uint8Array {
    return this.#file(path).cached.slice();
  }

  /** The current entries of a directory, for assertions. */
  names(path: string): readonly string[] {
    return [...this.#dir(path).children.keys()].toSorted();
  }

  open(path: string): Promise<DiskFile> {
    return this.#act('open', path, () => {
      const { dir, name } = this.#names.place(path);
      if (dir === undefined) throw new SimDiskFault('ENOENT', `no directory for ${path}`);
      let node = dir.children.get(name);
      if (node instanceof SimDir) throw new SimDiskFault('EISDIR', path);
      if (node === undefined) {
        node = new SimInode();
        this.#names.put(dir, name, node);
      }
      return this.#handle(path, node);
    });
  }

  list(path: string): Promise<readonly string[]> {
    return this.#act('list', path, () => this.names(path));
  }

  makeDir(path: string): Promise<void> {
    return this.#act('makeDir', path, () => {
      let at = this.#names.root;
      for (const part of path.split('/').filter((each) => each !== '')) {
        let next = at.children.get(part);
        if (next === undefined) {
          next = new SimDir();
          this.#names.put(at, part, next);
        }
        if (!(next instanceof SimDir)) throw new SimDiskFault('ENOTDIR', path);
        at = next;
      }
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.#act('rename', from, () => {
      const source = this.#names.place(from);
      const target = this.#names.place(to);
      if (source.dir?.children.has(source.name) !== true) throw new SimDiskFault('ENOENT', from);
      if (target.dir === undefined) throw new SimDiskFault('ENOENT', to);
      this.#names.rename({ dir: source.dir, name: source.name }, { dir: target.dir, name: target.name });
    });
  }

  remove(path: string): Promise<void> {
    return this.#act('remove', path, () => {
      const { dir, name } = this.#names.place(path);
      if (dir !== undefined) this.#names.drop(dir, name);
    });
  }

  syncDir(path: string): Promise<void> {
    return this.#act('syncDir', path, () => this.#names.sync(this.#dir(path)));
  }

  /** The disk as one process sees it. Every operation on it fails after {@link crash} or {@link kill}. */
  process(): Disk {
    const life = this.#life;
    const alive = <T>(act: (disk: SimDisk) => T): T => {
      this.#requireAlive(life, 'a path');
      return act(this);
    };
    return {
      open: async (path) => alive((disk) => disk.open(path)),
      list: async (path) => alive((disk) => disk.list(path)),
      makeDir: async (path) => alive((disk) => disk.makeDir(path)),
      rename: async (from, to) => alive((disk) => disk.rename(from, to)),
      remove: async (path) => alive((disk) => disk.remove(path)),
      syncDir: async (path) => alive((disk) => disk.syncDir(path)),
      space: async () => alive((disk) => disk.space()),
      lock: async (path) => alive((disk) => disk.lock(path)),
    };
  }

  async space(): Promise<{ freeBytes: number; totalBytes: number }> {
    return { freeBytes: Math.max(0, this.capacityBytes - this.#usedBytes()), totalBytes: this.capacityBytes };
  }

  async lock(path: string): Promise<{ release(): Promise<void> }> {
    if (this.#locks.has(path)) throw new SimDiskFault('ELOCKED', path);
    this.#locks.add(path);
    return { release: async () => void this.#locks.delete(path) };
  }

  #handle(path: string, inode: SimInode): DiskFile {
    const life = this.#life;
    const act = <T>(kind: DiskAct, run: () => T): Promise<T> => this.#act(kind, path, run, inode, life);
    return {
      size: () => act('read', () => inode.size),
      read: (at, length) => act('read', () => inode.cached.slice(at, at + length)),
      write: (at, chunks) => act('write', () => this.#write(inode, at, chunks)),
      writeNow: (at, chunks) => {
        this.#requireAlive(life, path);
        this.#count('write', path, inode);
        this.#write(inode, at, chunks);
      },
      truncate: (size) => act('truncate', () => inode.truncate(size)),
      sync: () => act('sync', inode.beginSync()),
      close: async () => {},
    };
  }

  /** A full disk writes what fits, and then fails. */
  #write(inode: SimInode, at: number, chunks: readonly Uint8Array[]): void {
    const room = this.capacityBytes === Infinity ? Infinity : this.capacityBytes - this.#usedBytes();
    const more = Math.max(0, at + byteLength(chunks) - inode.size);
    let left = more <= room ? Number.POSITIVE_INFINITY : byteLength(chunks) - (more - room);
    for (const chunk of chunks) {
      if (left <= 0) break;
      inode.write(at, chunk.subarray(0, left));
      at += chunk.byteLength;
      left -= chunk.byteLength;
    }
    if (more > room) throw new SimDiskFault('ENOSPC', 'no space left on the simulated disk');
  }

  /** An operation is counted and takes effect in the same step, so a crash happens entirely before or after it. */
  async #act<T>(kind: DiskAct, path: string, run: () => T, inode?: SimInode, life = this.#life): Promise<T> {
    this.#requireAlive(life, path);
    if (this.#pace !== undefined) await this.#pace(kind, path);
    else await turns(this.#jitter === 0 ? 1 : 1 + this.random.below(this.#jitter));
    this.#requireAlive(life, path);
    this.#count(kind, path, inode);
    return run();
  }

  #requireAlive(life: number, path: string): void {
    if (life !== this.#life) throw new SimDiskFault('EIO', `${path}: the machine crashed`);
  }

  #count(kind: DiskAct, path: string, inode: SimInode | undefined): void {
    if (MODIFYING_OPERATIONS.has(kind)) this.acts += 1;
    if (this.acts > this.powerFailsAt) throw new SimDiskFault('EIO', `${path}: the power failed`);
    const fault = this.#faults.find(({ act, path: pattern }) => act === kind && pattern.test(path));
    if (fault === undefined) return;
    fault.times -= 1;
    if (fault.times === 0) this.#faults = this.#faults.filter((each) => each !== fault);
    if (kind === 'sync') inode?.loseDirty();
    throw new SimDiskFault(fault.code, `${kind} ${path}`);
  }

  #dir(path: string): SimDir {
    const node = this.#names.find(path);
    if (node instanceof SimDir) return node;
    throw new SimDiskFault(node === undefined ? 'ENOENT' : 'ENOTDIR', path);
  }

  #file(path: string): SimInode {
    const node = this.#names.find(path);
    if (node instanceof SimInode) return node;
    throw new SimDiskFault('ENOENT', path);
  }

  #usedBytes(): number {
    let used = 0;
    for (const { size } of this.#names.files()) used += size;
    return used;
  }
}

async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await Promise.resolve();
}
