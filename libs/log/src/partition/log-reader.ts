import { ApiError, asError, type Offset, systemCode } from '@trunkline/kernel';
import { allowsGaps, SegmentDamage } from '../segment/batch-check.js';
import type { EpochCache } from './epoch-cache.js';
import type { LogConfig, LogRead, TimedOffset } from '../log.js';
import type { LogOptions } from '../log-options.js';
import type { SegmentChain } from '../segment/segment-chain.js';
import { emptyRead, type ReadRange, type ReadRules, readSegment, spanAt } from '../segment/segment-read.js';
import { findByTime, findLargestTime, type TimeSearch } from '../segment/time-lookup.js';

const REPORTS_MAX = 100;

/** The log state that a reader depends on. */
export interface ReadableLog {
  readonly chain: SegmentChain;
  readonly epochs: EpochCache;
  config(): LogConfig;
  /** Everything below this offset is in the files. */
  writtenEnd(): Offset;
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

  constructor(
    private readonly options: Pick<LogOptions, 'crc32c' | 'compression' | 'logger' | 'dir'>,
    private readonly log: ReadableLog,
  ) {}

  get rules(): ReadRules {
    const config = this.log.config();
    return {
      crc32c: this.options.crc32c,
      epochs: this.log.epochs,
      allowsGaps: allowsGaps(config),
      indexIntervalBytes: config.indexIntervalBytes,
      onIndexDamage: (damage) => this.#report('a log index is damaged', damage),
    };
  }

  /** Whether a read found damaged records at or after `offset`. */
  foundDamageFrom(offset: Offset): boolean {
    return this.#damagedOffset >= offset;
  }

  /** See `Log.read`. */
  async read(range: ReadRange): Promise<LogRead> {
    const { chain } = this.log;
    const span = spanAt(chain.all, chain.indexFor(range.from), this.log.writtenEnd());
    if (range.from >= span.endOffset) return emptyRead(range.from); // Truncated since the read was requested.
    const found = await this.#guarded(span.segment.path, () => readSegment(span, range, this.rules));
    if (found === undefined || found.chunk.byteLength === 0) return emptyRead(range.from);
    return { chunks: [found.chunk], sizeBytes: found.chunk.byteLength, nextOffset: found.nextOffset as Offset };
  }

  findByTime(timestampMs: number, from: Offset, until: Offset): Promise<TimedOffset | undefined> {
    return this.#guarded(this.options.dir, () => findByTime(this.#search(from, until), timestampMs));
  }

  findLargestTime(from: Offset, until: Offset): Promise<TimedOffset | undefined> {
    return this.#guarded(this.options.dir, () => findLargestTime(this.#search(from, until)));
  }

  /** Runs a truncation. A read that overlaps it finds files that end early, which is not damage. */
  async whileTruncating<T>(truncate: () => Promise<T>): Promise<T> {
    this.#generation += 1;
    try {
      return await truncate();
    } finally {
      this.#generation += 1;
    }
  }

  #search(from: Offset, until: Offset): TimeSearch {
    const segments = this.log.chain.all;
    const spans = segments.map((_, index) => spanAt(segments, index, this.log.writtenEnd()));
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
