import type { Clock, Disk, DiskFile } from '@trunkline/kernel';
import { ForwardingDisk } from './forwarding-disk.js';

/** Far longer than a busy disk takes, and shorter than a producer's request timeout. */
export const DISK_HANG_MS = 10_000;
/** The recent average follows about this many syncs, and starts again after this long without one. */
const RECENT = { count: 64, ms: 300_000 } as const;

/** Durations include the wait for a thread. */
export interface SyncStats {
  /** The syncs that have ended since the start, and their total duration. */
  readonly syncCount: number;
  readonly syncMs: number;
  /** The average duration of the latest syncs; 0 if there was none for five minutes. */
  readonly recentSyncMs: number;
  /** The age of the oldest write or sync in flight; 0 if there is none. */
  readonly pendingMs: number;
}

/** A disk that times syncs, and notices writes and syncs that do not return. It costs nothing while idle. */
export class HangDetectingDisk extends ForwardingDisk {
  /** The operations in flight, oldest first. */
  readonly #running = new Set<{ readonly path: string; readonly sinceMs: number }>();
  #syncCount = 0;
  #syncMs = 0;
  readonly #recent = { count: 0, averageMs: 0, endedMs: -Infinity };

  constructor(
    inner: Disk,
    private readonly clock: Pick<Clock, 'monotonicMs'>,
  ) {
    super(inner);
  }

  /** The path of a write or sync that has been in flight for {@link DISK_HANG_MS}, if there is one. */
  get hungPath(): string | undefined {
    const [oldest] = this.#running;
    return oldest !== undefined && this.clock.monotonicMs() - oldest.sinceMs >= DISK_HANG_MS ? oldest.path : undefined;
  }

  get stats(): SyncStats {
    const nowMs = this.clock.monotonicMs();
    const [oldest] = this.#running;
    return {
      syncCount: this.#syncCount,
      syncMs: this.#syncMs,
      recentSyncMs: nowMs - this.#recent.endedMs > RECENT.ms ? 0 : this.#recent.averageMs,
      pendingMs: nowMs - (oldest?.sinceMs ?? nowMs),
    };
  }

  async open(path: string): Promise<DiskFile> {
    const file = await this.inner.open(path);
    return {
      write: (at, chunks) => this.#watched('write', path, file.write(at, chunks)),
      sync: () => this.#watched('sync', path, file.sync()),
      ...(file.writeAndSync !== undefined && {
        writeAndSync: (at, chunks) => this.#watched('sync', path, file.writeAndSync!(at, chunks)),
      }),
      writeNow: (at, chunks) => file.writeNow(at, chunks),
      size: () => file.size(),
      read: (at, length) => file.read(at, length),
      truncate: (size) => file.truncate(size),
      close: () => file.close(),
      ...(file.modifiedAtMs !== undefined && { modifiedAtMs: file.modifiedAtMs.bind(file) }),
    };
  }
  override syncDir(dir: string): Promise<void> {
    return this.#watched('sync', dir, this.inner.syncDir(dir));
  }

  /** Returns the same promise, so that the caller resumes in the same microtask as without this class. */
  #watched(kind: 'write' | 'sync', path: string, operation: Promise<void>): Promise<void> {
    const entry = { path, sinceMs: this.clock.monotonicMs() };
    const finish = (): void => {
      this.#running.delete(entry);
      if (kind === 'sync') this.#countSync(entry.sinceMs);
    };
    this.#running.add(entry);
    operation.then(finish, finish);
    return operation;
  }

  #countSync(sinceMs: number): void {
    const recent = this.#recent;
    const nowMs = this.clock.monotonicMs();
    const durationMs = nowMs - sinceMs;
    this.#syncCount += 1;
    this.#syncMs += durationMs;
    recent.count = nowMs - recent.endedMs > RECENT.ms ? 1 : Math.min(recent.count + 1, RECENT.count);
    recent.averageMs += (durationMs - recent.averageMs) / recent.count;
    recent.endedMs = nowMs;
  }
}
