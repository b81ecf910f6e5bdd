import fs from 'node:fs';
import path from 'node:path';
import { systemCode } from '@trunkline/kernel';
import { retryWhileBusy } from './busy-files.js';
import { diskThreads } from './disk-threads.js';

/** Starts one system call on a descriptor, and reports its result as Node's callbacks do. */
export type Operation<T> = (fd: number, done: (error: Error | null, result: T) => void) => void;

/** A file that its user sees as open, whether or not it has a descriptor at the moment. */
export interface PooledFile {
  path: string;
  /** Where the file may be already, while a rename is in flight. */
  nextPath: string | undefined;
  fd: number | undefined;
  /** A second descriptor, whose writes return once they are durable. It is closed with the first. */
  syncingFd: number | undefined;
  /** Operations that are queued or running. */
  pending: number;
  /** Operations that are running. */
  running: number;
  /** Whether the file was used since the last eviction pass. */
  wasUsed: boolean;
  /** Removed or replaced, so it cannot be opened again and keeps its descriptor. */
  isUnlinked: boolean;
  isClosed: boolean;
  onIdle: (() => void) | undefined;
}

/**
 * Keeps any number of files usable with a bounded number of descriptors. At the limit, an idle file's descriptor is
 * closed, and the file is opened again on its next use. Closing does not sync: `fdatasync` covers the whole file,
 * whichever descriptor wrote to it.
 *
 * At most half of the descriptors are in use by asynchronous operations, and further operations wait. A synchronous
 * write therefore always finds an idle descriptor to close.
 */
export class DescriptorPool {
  /** Files that have a descriptor, in the order in which they are considered for closing. */
  readonly #open = new Set<PooledFile>();
  /** Files by their path and by each directory above it, to follow renames. Empty if there is no limit. */
  readonly #byPath = new Map<string, Set<PooledFile>>();
  readonly #waiting = new Set<() => void>();
  readonly #runningMax: number;
  #running = 0;
  /** Descriptors of `exclusive` work and syncing ones, which are not in `#open`. */
  #others = 0;

  constructor(private readonly descriptorsMax: number) {
    this.#runningMax = Math.max(1, Math.floor(descriptorsMax / 2));
  }

  /** Opens a file for reading and writing, and creates it if it is missing. */
  open(name: string): Promise<PooledFile> {
    return this.exclusive(async () => {
      const file: PooledFile = {
        path: path.resolve(name),
        nextPath: undefined,
        fd: await openDescriptor(name, fs.constants.O_RDWR | fs.constants.O_CREAT),
        syncingFd: undefined,
        pending: 0,
        running: 0,
        wasUsed: true,
        isUnlinked: false,
        isClosed: false,
        onIdle: undefined,
      };
      this.#open.add(file);
      this.#index(file);
      return file;
    });
  }

  /**
   * Gives the file a `syncingFd` if descriptors are plentiful. Only on Linux is `O_DSYNC` as strong as a sync: on macOS
   * it does not flush the drive's cache. Never rejects, because the file works without one.
   */
  async openSyncing(file: PooledFile): Promise<void> {
    if (process.platform !== 'linux' || this.#open.size + this.#others >= this.descriptorsMax / 2) return;
    this.#others += 1;
    const opening = this.run<void>(file, (fd, done) => {
      // Unlike its path, this name follows the file through renames.
      fs.open(`/proc/self/fd/${fd}`, fs.constants.O_WRONLY | fs.constants.O_DSYNC, (error, syncingFd) => {
        if (!error) file.syncingFd = syncingFd;
        done(error);
      });
    });
    await opening.catch(() => (this.#others -= 1));
  }

  /** Runs work that opens one descriptor of its own. */
  async exclusive<T>(work: () => Promise<T>): Promise<T> {
    await new Promise<void>((resolve) => this.#whenFree(resolve));
    this.#others += 1;
    try {
      this.#closeIdle(this.descriptorsMax);
      return await work();
    } finally {
      this.#others -= 1;
      this.#finished();
    }
  }

  /** The file's descriptor, valid until the next call to this pool. */
  descriptorOf(file: PooledFile): number {
    file.wasUsed = true;
    return file.fd ?? this.#reopen(file);
  }

  run<T>(file: PooledFile, operation: Operation<T>): Promise<T> {
    file.pending += 1;
    return new Promise((resolve, reject) => {
      const finish = (): void => {
        file.running -= 1;
        file.pending -= 1;
        if (file.pending === 0) file.onIdle?.();
        this.#finished();
      };
      this.#whenFree(() => {
        file.running += 1;
        try {
          operation(this.descriptorOf(file), (error, result) => {
            finish();
            if (error) reject(error);
            else resolve(result);
          });
        } catch (error) {
          queueMicrotask(finish); // Not recursively: every waiting operation may fail in the same way.
          reject(error);
        }
      });
    });
  }

  /** Closes the file once its operations have finished. */
  async close(file: PooledFile): Promise<void> {
    if (file.pending > 0) await new Promise<void>((resolve) => (file.onIdle = resolve));
    const { fd } = file;
    file.isClosed = true;
    file.fd = undefined;
    this.#unindex(file);
    if (fd === undefined) return;
    this.#open.delete(file);
    this.#others += 1;
    const closing = [fd, ...(file.syncingFd === undefined ? [] : [file.syncingFd])];
    file.syncingFd = undefined;
    await Promise.all(
      closing.map((one) => diskThreads.run(() => closeDescriptor(one)).finally(() => (this.#others -= 1))),
    );
  }

  /** Renames a file or a directory, and updates the paths of the files that move. */
  async rename(from: string, to: string): Promise<void> {
    const [source, target] = [path.resolve(from), path.resolve(to)];
    this.keepOpen(target);
    const moving = [...(this.#byPath.get(source) ?? [])];
    for (const file of moving) file.nextPath = target + file.path.slice(source.length);
    try {
      await retryWhileBusy(
        () => diskThreads.run(() => fs.promises.rename(from, to)),
        () => [...this.#open].some((file) => file.path === target),
      );
      for (const file of moving) {
        if (file.isClosed || file.isUnlinked) continue;
        this.#unindex(file);
        file.path = file.nextPath ?? file.path;
        this.#index(file);
      }
    } finally {
      for (const file of moving) file.nextPath = undefined;
    }
  }

  /** Must be called before a file or directory is removed, so that open files stay usable until closed, as in POSIX. */
  keepOpen(name: string): void {
    for (const file of this.#byPath.get(path.resolve(name)) ?? []) {
      this.descriptorOf(file);
      file.isUnlinked = true;
      this.#unindex(file);
    }
  }

  #whenFree(start: () => void): void {
    if (this.#running >= this.#runningMax) return void this.#waiting.add(start);
    this.#running += 1;
    diskThreads.acquire(start);
  }

  #finished(): void {
    this.#running -= 1;
    diskThreads.release();
    if (this.#waiting.size === 0) return;
    const [next] = this.#waiting;
    this.#waiting.delete(next!);
    this.#whenFree(next!);
  }

  #reopen(file: PooledFile): number {
    if (file.isClosed) throw Object.assign(new Error(`EBADF: ${file.path} is closed`), { code: 'EBADF' });
    this.#closeIdle(this.descriptorsMax - 1);
    try {
      file.fd = fs.openSync(file.path, fs.constants.O_RDWR);
    } catch (error) {
      if (systemCode(error) !== 'ENOENT' || file.nextPath === undefined) throw error;
      file.fd = fs.openSync(file.nextPath, fs.constants.O_RDWR);
    }
    this.#open.add(file);
    return file.fd;
  }

  /** Closes idle descriptors until at most `count` are open. A recently used file is passed over once. */
  #closeIdle(count: number): void {
    let visitsLeft = 2 * this.#open.size;
    for (const file of this.#open) {
      if (this.#open.size + this.#others <= count || visitsLeft-- === 0) return;
      this.#open.delete(file);
      if (file.wasUsed || file.running > 0 || file.isUnlinked) {
        file.wasUsed = false;
        this.#open.add(file);
        continue;
      }
      const fd = file.fd!;
      file.fd = undefined;
      fs.closeSync(fd);
      if (file.syncingFd === undefined) continue;
      const { syncingFd } = file;
      file.syncingFd = undefined;
      this.#others -= 1;
      fs.closeSync(syncingFd);
    }
  }

  #index(file: PooledFile): void {
    if (this.descriptorsMax === Infinity) return;
    for (const key of selfAndAncestors(file.path)) this.#byPath.getOrInsert(key, new Set()).add(file);
  }

  #unindex(file: PooledFile): void {
    for (const key of selfAndAncestors(file.path)) {
      const files = this.#byPath.get(key);
      if (files?.delete(file) === true && files.size === 0) this.#byPath.delete(key);
    }
  }
}

function* selfAndAncestors(name: string): Generator<string> {
  for (let at = name; at !== path.dirname(at); at = path.dirname(at)) yield at;
}

function closeDescriptor(fd: number): Promise<void> {
  return new Promise((resolve, reject) => {
    fs.close(fd, (error) => (error ? reject(error) : resolve()));
  });
}

/** `fs.open` as a promise. */
export function openDescriptor(name: string, flags: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(name, flags, 0o644, (error, fd) => (error ? reject(error) : resolve(fd)));
  });
}
