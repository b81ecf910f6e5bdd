import type { Clock, Disk, DiskFile, Logger, Timer } from '@trunkline/kernel';
import { ForwardingDisk } from './forwarding-disk.js';

/** Far longer than a busy disk takes, and shorter than a producer's request timeout. */
export const DISK_HANG_MS = 10_000;
/** The log counts ticks instead of time, because a blocked event loop also delays the end of an operation. */
const TICK_MS = 1_000;
/** The recent average follows about this many syncs, and starts again after this long without one. */
const RECENT = { count: 64, ms: 300_000 } as const;

export function describeHang(path: string): string {
  return `a write or sync of ${path} has not returned for ${DISK_HANG_MS / 1000} s; check the disk`;
}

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

interface Operation {
  readonly path: string;
  readonly sinceMs: number;
}

/** A disk that times syncs, and notices and logs writes and syncs that do not return. It costs nothing while idle. */
export class HangDetectingDisk extends ForwardingDisk {
  /** The operations in flight, oldest first. */
  readonly #running = new Set<Operation>();
  #syncCount = 0;
  #syncMs = 0;
  readonly #recent = { count: 0, averageMs: 0, endedMs: -Infinity };
  /**
   * The oldest operation in flight, and its age as counted in timer ticks. The hang is logged by this age, so that a
   * paused process is not reported as a hung disk.
   */
  #observed: { readonly operation: Operation; ms: number } | undefined;
  #hasLoggedHang = false;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    inner: Disk,
    private readonly clock: Clock,
    private readonly logger: Logger,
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
      writeNow: (at, chunks) => this.#writeNow(path, file, at, chunks),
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

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** No timer fires during this write, so a hang can be logged only afterwards. */
  #writeNow(path: string, file: DiskFile, at: number, chunks: readonly Uint8Array[]): void {
    const sinceMs = this.clock.monotonicMs();
    file.writeNow(at, chunks);
    const durationMs = this.clock.monotonicMs() - sinceMs;
    if (durationMs < DISK_HANG_MS) return;
    this.logger.error(`a write of ${path} blocked the broker for ${Math.round(durationMs / 1000)} s; check the disk`);
  }

  /** Returns the same promise, so that the caller resumes in the same microtask as without this class. */
  #watched(kind: 'write' | 'sync', path: string, operation: Promise<void>): Promise<void> {
    const entry = { path, sinceMs: this.clock.monotonicMs() };
    const finish = (): void => {
      this.#running.delete(entry);
      if (kind === 'sync') this.#countSync(entry.sinceMs);
    };
    this.#running.add(entry);
    if (this.#timer === undefined) this.#scheduleTick();
    operation.then(finish, finish);
    return operation;
  }

  #scheduleTick(): void {
    if (!this.#isClosed) this.#timer = this.clock.after(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    this.#timer = undefined;
    const [oldest] = this.#running;
    if (oldest !== undefined && oldest === this.#observed?.operation) this.#observed.ms += TICK_MS;
    else this.#observed = oldest && { operation: oldest, ms: 0 };
    if (this.#hasLoggedHang && this.hungPath === undefined) {
      this.#hasLoggedHang = false;
      this.logger.info('the disk responds again');
    }
    if (oldest === undefined) return;
    if (!this.#hasLoggedHang && this.#observed!.ms >= DISK_HANG_MS) {
      this.#hasLoggedHang = true;
      this.logger.error(describeHang(oldest.path));
    }
    this.#scheduleTick();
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
