import { ApiError, asError, type Clock, type DiskFile, type Offset, soon, takeFirst } from '@trunkline/kernel';
import type { DiskSpaceTracker } from '../manager/disk-space-tracker.js';
import type { LogConfig } from '../log.js';
import type { Segment } from '../segment/segment.js';
import { JournalLinger } from './journal-linger.js';
import type { ByteSlice } from './tail-cache.js';

/**
 * A write up to this size is one operation with its sync or, where that is allowed, synchronous. A larger one is
 * an operation of its own, so that the next write can overlap its sync.
 */
const SMALL_WRITE_BYTES = 256 * 1024;
/** During a sync, up to this many bytes are held back, so that they share one write and one sync afterwards. */
const HOLD_BYTES = 64 * 1024;
/**
 * A synchronous write that takes longer than this blocks the event loop and suggests a throttled disk. Writes then use
 * the thread pool for a period that doubles each time the disk is slow again. The first period is short, because on a
 * busy machine the scheduler occasionally causes the same delay, and a write through the thread pool costs ten times as
 * much.
 */
const SLOW_WRITE_MS = 4;
const SLOW_PERIOD_MS_MIN = 20;
const SLOW_PERIOD_MS_MAX = 1000;
/** The limit on bytes waiting to be written. Appends beyond it are rejected. */
export const PENDING_BYTES_MAX = 128 * 1024 * 1024;

interface PendingWrite {
  readonly segment: Segment;
  readonly position: number;
  readonly slices: ByteSlice[];
  bytes: number;
  nextOffset: Offset;
}

interface Waiter {
  readonly target: Offset;
  resolve(end: Offset): void;
  reject(reason: Error): void;
}

type WriterConfig = Pick<LogConfig, 'flush' | 'flushIntervalMs' | 'mayBlock'>;

export interface LogWriterOptions {
  readonly clock: Clock;
  /** Receives the sizes of queued, written and dropped data. */
  readonly diskSpace?: DiskSpaceTracker | undefined;
  readonly config: WriterConfig;
  readonly end: Offset;
  onDurable(durableEnd: Offset): void;
  onFailed(reason: Error): void;
}

/**
 * Writes appended batches to disk, with one write per event-loop tick and the syncs that the flush mode requires. A
 * write that waits for a sync never runs on the event loop.
 *
 * Writes happen in append order, and a segment is synced before any later segment counts as synced. A failed write or
 * sync is never retried, because the kernel may have dropped the dirty pages and marked them clean.
 */
export class LogWriter {
  #config: WriterConfig;
  #queue: PendingWrite[] = [];
  #pendingBytes = 0;
  #scheduled = false;
  #writing = false;
  #syncing = false;
  #lastWrite: Promise<void> | undefined;
  #lastSync: Promise<void> | undefined;
  /** Defined while a trim waits or runs. No write or sync starts meanwhile. It never rejects. */
  #trimming: Promise<void> | undefined;
  #written: Offset;
  #synced: Offset;
  #durable: Offset;
  /** Until this offset is synced, every mode behaves as `group-commit`. */
  #mustSyncEnd = 0;
  #dirty: Segment[] = [];
  #waiters: Waiter[] = [];
  #intervalDue = false;
  #intervalTimer: { cancel(): void } | undefined;
  #slowUntilMs = 0;
  #slowPeriodMs = SLOW_PERIOD_MS_MIN;
  #failed: Error | undefined;
  readonly #linger: JournalLinger;

  constructor(private readonly options: LogWriterOptions) {
    this.#config = options.config;
    this.#written = options.end;
    this.#synced = options.end;
    this.#durable = options.end;
    this.#linger = new JournalLinger(options.clock, () => this.#drain());
  }

  get durableEnd(): Offset {
    return this.#durable;
  }
  /** Everything below this offset has been written to the file. */
  get writtenEnd(): Offset {
    return this.#written;
  }
  /** Everything below this offset has been synced. */
  get syncedEnd(): Offset {
    return this.#synced;
  }
  get failed(): Error | undefined {
    return this.#failed;
  }
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  configure(config: WriterConfig): void {
    this.#config = config;
    this.#advance();
  }

  /** Queues a batch. It is written at the end of this tick, or after the write in flight, unless it lingers. */
  enqueue(segment: Segment, position: number, slice: ByteSlice, nextOffset: Offset, mayLinger: boolean): void {
    if (!mayLinger) this.#linger.recordQueued();
    const bytes = slice.end - slice.start;
    if (position === 0) segment.markWritten().catch((reason: unknown) => this.fail(asError(reason)));
    const last = this.#queue.at(-1);
    if (last !== undefined && last.segment === segment) {
      appendSlice(last.slices, slice);
      last.bytes += bytes;
      last.nextOffset = nextOffset;
    } else this.#queue.push({ segment, position, slices: [slice], bytes, nextOffset });
    this.#pendingBytes += bytes;
    this.options.diskSpace?.queued(bytes);
    if (this.#scheduled) return;
    this.#scheduled = true;
    soon(this.#drainScheduled);
  }

  /** Keeps the batches below `end` that are not written yet from counting as durable before they are synced. */
  requireSync(end: Offset): void {
    this.#mustSyncEnd = end;
  }

  /** Resolves when everything below `target` has been synced. Rejects if the log has failed. */
  async flush(target: Offset): Promise<Offset> {
    if (this.#failed !== undefined) throw storageError(this.#failed);
    if (this.#synced >= target) return this.#synced;
    const done = new Promise<Offset>((resolve, reject) => this.#waiters.push({ target, resolve, reject }));
    this.#drain();
    this.#startSync();
    return done;
  }

  /** Durably removes a segment's padding, ahead of the queued writes. Rejects if the log fails. */
  async trim(segment: Segment): Promise<void> {
    // Only one segment is padded at a time, so a trim in progress is this segment's.
    if (segment.isPadded) await (this.#trimming ??= this.#trim(segment));
    if (this.#failed !== undefined) throw storageError(this.#failed);
  }

  /** Removes the padding if the log has been quiet since the last call, or if disk space is low. */
  async trimIfUnneeded(segment: Segment): Promise<void> {
    if (segment.padding.expire(segment.sizeBytes) || !this.#mayPad) await this.trim(segment);
  }

  /** Resets the offsets after a truncation, which syncs everything that remains. No write may be pending. */
  truncated(end: Offset): void {
    this.#written = end;
    this.#synced = end;
    this.#durable = end;
    this.#mustSyncEnd = 0;
    this.#dirty = [];
  }

  /** Cancels the timers. */
  stop(): void {
    this.#linger.stop();
    this.#intervalTimer?.cancel();
    this.#intervalTimer = undefined;
  }

  /** Stops all writes, syncs and callbacks, and rejects pending flushes with `reason`. */
  abandon(reason: Error): void {
    if (this.#failed !== undefined) return;
    this.#failed = reason;
    this.#queue = [];
    this.options.diskSpace?.dropped(this.#pendingBytes);
    this.#pendingBytes = 0;
    this.stop();
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(storageError(reason));
  }

  /** Resolves when the disk operations that are running have returned. */
  async settled(): Promise<void> {
    await Promise.all([this.#lastWrite, this.#lastSync, this.#trimming]);
  }

  fail(reason: Error): void {
    if (this.#failed !== undefined) return;
    this.abandon(reason);
    this.options.onFailed(reason);
  }

  get #waitsForSync(): boolean {
    return this.#config.flush === 'group-commit' || this.#synced < this.#mustSyncEnd;
  }

  get #mayPad(): boolean {
    return this.options.diskSpace?.canPad ?? true;
  }

  readonly #drainScheduled = (): void => {
    this.#scheduled = false;
    this.#drain();
  };

  #drain(): void {
    while (this.#queue.length > 0 && !this.#writing && this.#failed === undefined && !this.#holdsBack()) {
      const write = takeFirst(this.#queue)!;
      const file = write.bytes <= SMALL_WRITE_BYTES ? write.segment.openFile : undefined;
      const isAlone = this.#synced === this.#written && this.#queue.length === 0;
      if (file !== undefined && this.#waitsForSync && isAlone) this.#lastWrite = this.#writeAndSync(write);
      else if (file === undefined || !this.#mayBlock()) this.#lastWrite = this.#write(write);
      else this.#writeNow(file, write);
    }
  }

  /** Whether the queued batches wait for a trim, or for others to share their write and sync. */
  #holdsBack(): boolean {
    if (this.#trimming !== undefined) return true;
    if (!this.#waitsForSync || this.#pendingBytes >= HOLD_BYTES) return false;
    return this.#syncing || (this.#waiters.length === 0 && this.#linger.start());
  }

  #writeNow(file: DiskFile, write: PendingWrite): void {
    const before = this.options.clock.monotonicMs();
    try {
      file.writeNow(write.position, write.slices.map(viewOf));
    } catch (reason) {
      return this.fail(asError(reason));
    }
    const after = this.options.clock.monotonicMs();
    if (after - before > SLOW_WRITE_MS) this.#recordSlowWrite(after);
    this.#completeWrite(write);
  }

  async #write(write: PendingWrite): Promise<void> {
    this.#writing = true;
    try {
      const file = await write.segment.ready();
      await file.write(write.position, write.slices.map(viewOf));
      this.#completeWrite(write);
    } catch (reason) {
      this.fail(asError(reason));
    }
    this.#writing = false;
    this.#drain();
  }

  /** Everything before `write` must be synced, because it may lie in another segment. */
  async #writeAndSync(write: PendingWrite): Promise<void> {
    this.#writing = true;
    this.#linger.writeStarted();
    try {
      await write.segment.writeAndSync(write.position, write.slices.map(viewOf), this.#mayPad);
    } catch (reason) {
      this.fail(asError(reason));
    }
    if (this.#failed !== undefined) return;
    this.#linger.writeEnded();
    this.#countWritten(write);
    this.#completeSync(write.nextOffset);
    this.#writing = false;
    this.#drain();
  }

  /** Runs alone, because the kernel reports a lost write to only one of two overlapping syncs. */
  async #trim(segment: Segment): Promise<void> {
    await this.settled();
    try {
      if (this.#failed === undefined) await segment.trim();
    } catch (reason) {
      this.fail(asError(reason));
    }
    this.#trimming = undefined;
    this.#drain();
    this.#startSync();
  }

  #recordSlowWrite(nowMs: number): void {
    const isAgain = this.#slowUntilMs !== 0 && nowMs < this.#slowUntilMs + this.#slowPeriodMs;
    this.#slowPeriodMs = isAgain ? Math.min(this.#slowPeriodMs * 2, SLOW_PERIOD_MS_MAX) : SLOW_PERIOD_MS_MIN;
    this.#slowUntilMs = nowMs + this.#slowPeriodMs;
  }

  #mayBlock(): boolean {
    if (this.#waitsForSync || this.#config.mayBlock === false) return false;
    return this.#slowUntilMs === 0 || this.options.clock.monotonicMs() >= this.#slowUntilMs;
  }

  #countWritten({ bytes, nextOffset }: PendingWrite): void {
    this.#pendingBytes -= bytes;
    this.options.diskSpace?.written(bytes);
    this.#written = nextOffset;
  }

  #completeWrite(write: PendingWrite): void {
    if (this.#failed !== undefined) return;
    this.#countWritten(write);
    if (this.#dirty.at(-1) !== write.segment) this.#dirty.push(write.segment);
    this.#advance();
  }

  /** Advances the durable offset or starts a sync, as the flush mode requires, after a write or a mode change. */
  #advance(): void {
    if (this.#waitsForSync) this.#startSync();
    else this.#advanceDurable(this.#written);
    if (this.#waiters.length > 0) this.#startSync();
    if (this.#config.flush === 'interval' && this.#synced < this.#written && this.#intervalTimer === undefined) {
      this.#intervalTimer = this.options.clock.after(this.#config.flushIntervalMs, () => {
        this.#intervalTimer = undefined;
        this.#intervalDue = true;
        this.#startSync();
      });
    }
  }

  #startSync(): void {
    if (this.#syncing || this.#trimming !== undefined || !this.#wantsSync()) return;
    this.#syncing = true;
    this.#lastSync = this.#sync();
  }

  #wantsSync(): boolean {
    if (this.#failed !== undefined || this.#synced >= this.#written) return false;
    return this.#waitsForSync || this.#waiters.length > 0 || this.#intervalDue;
  }

  async #sync(): Promise<void> {
    const target = this.#written;
    const segments = this.#dirty;
    this.#dirty = [];
    this.#intervalDue = false;
    try {
      for (const segment of segments) await segment.sync();
    } catch (reason) {
      this.fail(asError(reason));
    }
    if (this.#failed !== undefined) return;
    this.#completeSync(target);
    this.#syncing = false;
    const wasWriting = this.#writing;
    this.#drain();
    // The batches that were held back start the next sync once they are written, so that they need no further one.
    if (wasWriting || !this.#writing || !this.#waitsForSync) this.#startSync();
  }

  #completeSync(end: Offset): void {
    this.#synced = end;
    this.#advanceDurable(this.#waitsForSync ? end : this.#written);
    this.#resolveWaiters();
  }

  #advanceDurable(end: Offset): void {
    if (end <= this.#durable) return;
    this.#durable = end;
    this.options.onDurable(end);
  }

  #resolveWaiters(): void {
    if (this.#waiters.length === 0) return;
    const done = this.#waiters.filter(({ target }) => target <= this.#synced);
    this.#waiters = this.#waiters.filter(({ target }) => target > this.#synced);
    for (const waiter of done) waiter.resolve(this.#synced);
  }
}

/** Appends a slice, merging it with the previous one if they are adjacent in memory. */
function appendSlice(slices: ByteSlice[], slice: ByteSlice): void {
  const last = slices[slices.length - 1]!;
  if (last.chunk === slice.chunk && last.end === slice.start) {
    slices[slices.length - 1] = { chunk: last.chunk, start: last.start, end: slice.end };
  } else slices.push(slice);
}

function viewOf({ chunk, start, end }: ByteSlice): Uint8Array {
  return start === 0 && end === chunk.byteLength ? chunk : chunk.subarray(start, end);
}

/** Wraps the cause of a log failure in the error that callers receive. */
export function storageError(reason: Error): ApiError {
  return new ApiError('KAFKA_STORAGE_ERROR', reason.message, { cause: reason });
}
