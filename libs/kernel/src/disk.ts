/**
 * The port for files: the file system in production, a simulated page cache and durable image in the simulation.
 *
 * Paths use `/`. File content is durable only after `sync`, and directory entries only after `syncDir`. Failures are
 * system errors with a `code` (`ENOENT`, `ENOSPC`, `EIO`). Never retry a failed `sync`: the retry can succeed although
 * the data is lost (Rebello et al., ATC 2020).
 */
export interface Disk {
  /** Opens for reading and writing, and creates the file when it is missing. The directory must exist. */
  open(path: string): Promise<DiskFile>;
  /**
   * Reads up to `length` bytes from the start of a file, with fewer operations than `open` needs. A missing file rejects
   * with `ENOENT`, and is not created. A disk that has no such shortcut omits the method.
   */
  readonly readStart?: ((path: string, length: number) => Promise<Uint8Array>) | undefined;
  /** Names (not paths) inside a directory, sorted. A missing directory rejects with `ENOENT`. */
  list(dir: string): Promise<readonly string[]>;
  /** Creates a directory and its parents. Does nothing if it exists. */
  makeDir(dir: string): Promise<void>;
  /** Replaces `to` atomically. Durable only after `syncDir` of both directories. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, or a directory recursively. Does nothing if the path does not exist. */
  remove(path: string): Promise<void>;
  /** Makes creations, renames and removals inside `dir` durable. */
  syncDir(dir: string): Promise<void>;
  /** Returns the free and total bytes of the volume that contains `dir`. */
  space(dir: string): Promise<{ readonly freeBytes: number; readonly totalBytes: number }>;
  /**
   * Takes an exclusive lock that is released when the process exits or is killed. Rejects with `ELOCKED` if it is held.
   */
  lock(path: string): Promise<{ release(): Promise<void> }>;
}

/** An open file. Reads and writes may overlap in time; the caller orders those that touch the same bytes. */
export interface DiskFile {
  size(): Promise<number>;
  /** When the content last changed, in milliseconds since 1970. A disk that does not record it omits the method. */
  modifiedAtMs?(): Promise<number>;
  /**
   * Reads from position `at`. Returns fewer than `length` bytes only at the end of the file. The caller owns the
   * result.
   */
  read(at: number, length: number): Promise<Uint8Array>;
  /** Writes the chunks consecutively from position `at`. Rejects on a short write. */
  write(at: number, chunks: readonly Uint8Array[]): Promise<void>;
  /**
   * A synchronous `write`. For a small write into the page cache it is much cheaper than the round trip to the thread
   * pool, but a stalled disk then stalls the process. Use `write` for more than about 256 KB.
   */
  writeNow(at: number, chunks: readonly Uint8Array[]): void;
  /** Truncates the file to `size` bytes, or extends it with zeros. */
  truncate(size: number): Promise<void>;
  /** Makes the content durable (fdatasync). */
  sync(): Promise<void>;
  /** A `write` and then a `sync`, in fewer operations. A disk that has no such shortcut omits the method. */
  writeAndSync?(at: number, chunks: readonly Uint8Array[]): Promise<void>;
  close(): Promise<void>;
}
