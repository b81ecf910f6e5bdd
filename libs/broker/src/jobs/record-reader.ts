import { asError, type Compression, type Offset } from '@trunkline/kernel';
import type { Log, LogRead } from '@trunkline/broker-log';
import { LogWindow } from './log-window.js';
import type { StoredRecord } from './stored-record.js';

const READ_BYTES = 128 * 1024;
const CACHE_BYTES_MAX = 16 * 1024 * 1024;
/** Priorities, kinds and retries make workers read at several positions of a log. */
const WINDOWS_PER_READER_MAX = 16;

/** The windows of all queues of a broker. It evicts the least recently used. */
export class WindowCache {
  readonly #entries = new Map<LogWindow, { readonly owner: LogWindow[]; readonly bytes: number }>();
  #bytes = 0;

  /** Adds a window to the cache and to `owner`. Eviction removes it from both. */
  put(window: LogWindow, owner: LogWindow[]): void {
    this.evict(window);
    const bytes = window.sizeBytes;
    if (owner.length >= WINDOWS_PER_READER_MAX) this.evict(owner[0]!);
    while (this.#entries.size > 0 && this.#bytes + bytes > CACHE_BYTES_MAX)
      this.evict(this.#entries.keys().next().value!);
    this.#entries.set(window, { owner, bytes });
    this.#bytes += bytes;
    owner.push(window);
  }

  evict(window: LogWindow): void {
    const entry = this.#entries.get(window);
    if (entry === undefined) return;
    this.#entries.delete(window);
    this.#bytes -= entry.bytes;
    entry.owner.splice(entry.owner.indexOf(window), 1);
  }
}

export interface RecordReaderOptions {
  readonly log: Log;
  readonly cache: WindowCache;
  readonly compression: Compression;
  /** Throws once the leadership has ended, after which the offsets may hold other records. */
  readonly checkLeadership: () => void;
  readonly onUnreadable: (problem: string) => void;
}

type Found<T> = (T | undefined)[];

/** Reads the records of a queue's log by their offsets. */
export class RecordReader {
  readonly #windows: LogWindow[] = [];
  readonly #inFlight = new Set<Promise<unknown>>();
  #unreadable: { readonly offset: number; readonly problem: string } | undefined;

  constructor(private readonly options: RecordReaderOptions) {}

  /** Describes the latest record that could not be read, until it has been read or deleted. */
  get problem(): string | undefined {
    const unreadable = this.#unreadable;
    return unreadable && unreadable.offset >= this.options.log.startOffset ? unreadable.problem : undefined;
  }

  /** Returns the decoded records in the given order, with undefined for those that are unreadable. */
  read<T>(offsets: readonly number[], decode: (record: StoredRecord) => T): Found<T> | Promise<Found<T>> {
    const found: Found<T> = offsets.map(() => undefined);
    const steps = this.#steps(offsets, decode, found);
    const first = steps.next().value;
    if (first === undefined) return found;
    const finish = async (): Promise<Found<T>> => {
      for (let wait: Promise<void> | undefined = first; wait !== undefined; wait = steps.next().value) await wait;
      return found;
    };
    const reading = finish().finally(() => this.#inFlight.delete(reading));
    this.#inFlight.add(reading);
    return reading;
  }

  /** Resolves when the reads that have started are over. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#inFlight);
  }

  close(): void {
    while (this.#windows.length > 0) this.options.cache.evict(this.#windows[0]!);
  }

  /** Fills `found` in offset order, so that each batch is decompressed once. Yields whenever it needs the disk. */
  *#steps<T>(
    offsets: readonly number[],
    decode: (record: StoredRecord) => T,
    found: Found<T>,
  ): Generator<Promise<void>, undefined, void> {
    const { log, cache, compression, checkLeadership } = this.options;
    const order = offsets.map((_, index) => index).sort((a, b) => offsets[a]! - offsets[b]!);
    checkLeadership();
    for (let at = 0; at < order.length;) {
      let offset = offsets[order[at]!]!;
      try {
        let window = this.#windows.findLast((each) => each.has(offset));
        if (window === undefined) {
          const open = (read: LogRead): void => void (window = new LogWindow(read, compression));
          const read = log.read(offset as Offset, log.endOffset, READ_BYTES, true);
          let failure: { readonly reason: unknown } | undefined;
          if (read instanceof Promise) yield read.then(open).catch((reason: unknown) => void (failure = { reason }));
          else open(read);
          checkLeadership();
          if (failure !== undefined) throw failure.reason;
        }
        do {
          found[order[at]!] = decode(window!.recordAt(offset));
          if (offset === this.#unreadable?.offset) this.#unreadable = undefined;
        } while (++at < order.length && window!.has((offset = offsets[order[at]!]!)));
        // Workers that keep up take each record once, from the log's own cache.
        if (window!.end < log.endOffset || window!.end - window!.from > order.length + 1)
          cache.put(window!, this.#windows);
      } catch (reason) {
        checkLeadership();
        this.#failed(offset, reason);
        at++;
      }
    }
    return undefined;
  }

  #failed(offset: number, reason: unknown): void {
    if (offset < this.options.log.startOffset) return; // Its job has finished or moved since the handle was taken.
    const problem = `the record at offset ${offset} cannot be read: ${asError(reason).message}`;
    this.#unreadable = { offset, problem };
    this.options.onUnreadable(problem);
  }
}
