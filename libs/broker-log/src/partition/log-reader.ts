import { ApiError, asError, type Offset, systemCode } from '@trunkline/kernel';
import { completeRead, startsEmpty } from '../compaction/compacted-read.js';
import { SegmentDamage } from '../segment/batch-check.js';
import type { EpochCache } from './epoch-cache.js';
import type { LogConfig, LogRead, TimedOffset } from '../log.js';
import type { LogOptions } from '../log-options.js';
import { type LogWriter, storageError } from './log-writer.js';
import type { TailCache } from './tail-cache.js';
import type { SegmentChain } from '../segment/segment-chain.js';
import { emptyRead, type ReadRange, type ReadRules, readSegment, spanAt } from '../segment/segment-read.js';
import { findByTime, findLargestTime, type TimeSearch } from '../segment/time-lookup.js';

const REPORTS_MAX = 100;

/** The log state that a reader depends on. */
export interface ReadableLog {
  readonly chain: SegmentChain;
  readonly epochs: EpochCache;
  readonly tail: TailCache;
  readonly writer: Pick<LogWriter, 'writtenEnd' | 'flush'>;
  config(): LogConfig;
  /** Called whenever a read finds damaged records. */
  onDamaged(): void;
}

/** Reads a log's files, and logs damage and I/O errors once each: clients retry such a read indefinitely. */
export class LogReader {
  readonly #reported = new Set<string>();
  /** The highest offset at which a read found damage, or -1. */
  #damagedOffset = -1;
  /** Incremented when a truncation starts and when it ends, so it is odd during one. */
  #generation = 0;
  /** The latest replacement of segments by compaction, and whether it has succeeded. */
  #replacement: { readonly settled: Promise<void>; isDone: boolean } | undefined;

  constructor(
    private readonly options: Pick<LogOptions, 'crc32c' | 'compression' | 'logger' | 'dir' | 'readAhead'>,
    private readonly log: ReadableLog,
  ) {}

  get rules(): ReadRules {
    const config = this.log.config();
    return {
      crc32c: this.options.crc32c,
      epochs: this.log.epochs,
      indexIntervalBytes: config.indexIntervalBytes,
      onIndexDamage: (damage) => this.#report('a log index is damaged', damage),
    };
  }

  /** Whether a read found damaged records at or after `offset`. */
  foundDamageFrom(offset: Offset): boolean {
    return this.#damagedOffset >= offset;
  }

  /** See `Log.read`. */
  readLog(from: number, until: number, bytesMax: number, atLeastOne: boolean): LogRead | Promise<LogRead> {
    const cached = this.log.tail.read(from, until, bytesMax, atLeastOne);
    if (cached !== undefined && !startsEmpty(cached)) return cached;
    return this.#readAndComplete({ from, until, bytesMax, atLeastOne }, cached);
  }

  /** Reads batches from one segment, exactly as they are in its file. */
  read(range: ReadRange): Promise<LogRead> {
    return this.#retryIfReplaced(() => this.#readSegment(range));
  }

  findByTime(timestampMs: number, from: Offset, until: Offset): Promise<TimedOffset | undefined> {
    return this.#lookUp(() => findByTime(this.#search(from, until), timestampMs));
  }

  findLargestTime(from: Offset, until: Offset): Promise<TimedOffset | undefined> {
    return this.#lookUp(() => findLargestTime(this.#search(from, until)));
  }

  /** Runs a truncation. A read that overlaps it finds files that end early, which is not damage. */
  async whileTruncating<T>(truncate: () => Promise<T>): Promise<T> {
    this.#generation += 1;
    this.options.readAhead?.invalidate(this);
    try {
      return await truncate();
    } finally {
      this.#generation += 1;
      this.options.readAhead?.invalidate(this);
    }
  }

  /** Runs a replacement of segments. A read that fails because it has closed them waits for it, and starts again. */
  async whileReplacing(replace: () => Promise<void>): Promise<void> {
    const replacement = { settled: Promise.resolve().then(replace), isDone: false };
    this.#replacement = replacement;
    this.options.readAhead?.invalidate(this);
    try {
      await replacement.settled;
    } finally {
      this.options.readAhead?.invalidate(this);
    }
    replacement.isDone = true;
  }

  async #readAndComplete(range: ReadRange, cached: LogRead | undefined): Promise<LogRead> {
    const first = cached ?? (await this.#readUncached(range));
    if (!startsEmpty(first)) return first;
    const readMore = (more: ReadRange): LogRead | Promise<LogRead> =>
      this.log.tail.read(more.from, more.until, more.bytesMax, more.atLeastOne) ?? this.#readUncached(more);
    return completeRead(first, range, readMore, this.options.crc32c);
  }

  async #readUncached(range: ReadRange): Promise<LogRead> {
    const { writer } = this.log;
    if (range.from >= writer.writtenEnd) await writer.flush((range.from + 1) as Offset); // It was evicted from the cache.
    const { readAhead } = this.options;
    return readAhead === undefined ? this.read(range) : readAhead.read(this, range, (next) => this.read(next));
  }

  async #readSegment(range: ReadRange): Promise<LogRead> {
    const { chain, writer } = this.log;
    if (range.from < chain.first.baseOffset)
      throw new ApiError('OFFSET_OUT_OF_RANGE', `offset ${range.from} was removed`);
    const span = spanAt(chain.all, chain.indexFor(range.from), writer.writtenEnd);
    if (range.from >= span.endOffset) return emptyRead(range.from); // Truncated since the read was requested.
    const found = await this.#guarded(span.segment.path, () => readSegment(span, range, this.rules));
    if (found === undefined || found.chunk.byteLength === 0) return emptyRead(range.from);
    return { chunks: [found.chunk], sizeBytes: found.chunk.byteLength, nextOffset: found.nextOffset as Offset };
  }

  #lookUp(search: () => Promise<TimedOffset | undefined>): Promise<TimedOffset | undefined> {
    return this.#retryIfReplaced(() => this.#guarded(this.options.dir, search));
  }

  async #retryIfReplaced<T>(read: () => Promise<T>): Promise<T> {
    for (;;) {
      const doneBefore = this.#replacement?.isDone === true ? this.#replacement : undefined;
      try {
        return await read();
      } catch (reason) {
        const isClosed = reason instanceof ApiError && reason.code === 'OFFSET_OUT_OF_RANGE';
        if (!isClosed || this.#replacement === doneBefore) throw reason;
        await this.#replacement?.settled.catch((failure: unknown) => Promise.reject(storageError(asError(failure))));
      }
    }
  }

  #search(from: Offset, until: Offset): TimeSearch {
    const segments = this.log.chain.all;
    const spans = segments.map((_, index) => spanAt(segments, index, this.log.writer.writtenEnd));
    return { spans, from, until, rules: this.rules, codecs: this.options.compression };
  }

  /** Resolves with undefined if a truncation removed what was being read. */
  async #guarded<T>(file: string, read: () => Promise<T>): Promise<T | undefined> {
    const generation = this.#generation;
    try {
      return await read();
    } catch (reason) {
      if (reason instanceof SegmentDamage) {
        if (generation % 2 === 1 || generation !== this.#generation) return undefined;
        this.#damagedOffset = Math.max(this.#damagedOffset, reason.offset);
        this.#report('a log is damaged; readers and followers stop at this offset', reason);
        this.log.onDamaged();
        throw reason;
      }
      const isStorageError = reason instanceof ApiError && reason.code === 'KAFKA_STORAGE_ERROR';
      if (!isStorageError && (reason instanceof ApiError || systemCode(reason) === undefined)) throw reason;
      const problem = asError(reason).message;
      this.#report('a log cannot be read', { file, problem });
      throw isStorageError ? reason : new ApiError('KAFKA_STORAGE_ERROR', `${file}: ${problem}`, { cause: reason });
    }
  }

  #report(message: string, details: Pick<SegmentDamage, 'file' | 'problem'> & Partial<SegmentDamage>): void {
    const { file, position, offset, problem } = details;
    const key = `${file} ${position ?? problem}`;
    if (this.#reported.has(key)) return;
    if (this.#reported.size >= REPORTS_MAX) this.#reported.clear();
    this.#reported.add(key);
    this.options.logger.error(message, { file, ...(position !== undefined && { position, offset }), why: problem });
  }
}
