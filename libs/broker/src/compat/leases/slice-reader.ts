import type { Partition } from '../../replica/partition.js';
import { type ShareRead, readForGroup } from '../../share/share-log.js';
import { LogSlice, type RecordCodecs } from './log-slice.js';

/** Almost all of it is outside the heap. */
const CACHE_BYTES_MAX = 16 * 1024 * 1024;
/** A lookup searches a reader's slices one by one. */
const SLICES_PER_READER_MAX = 256;
const COMMITTED = { readCommitted: true } as const;

/** Eviction empties it, because a Set can keep a deleted element alive until the next full garbage collection. */
interface CachedSlice {
  slice: LogSlice | undefined;
  readonly owner: Set<CachedSlice>;
}

/** The slices of all lease partitions of a broker. It evicts the least recently used. */
export class SliceCache {
  readonly #all = new Set<CachedSlice>();
  #bytes = 0;

  /** Adds a slice to the cache and to `owner`. Eviction removes it from both. */
  add(slice: LogSlice, owner: Set<CachedSlice>): void {
    while (this.#all.size > 0 && this.#bytes + slice.sizeBytes > CACHE_BYTES_MAX) this.#evictOldest(this.#all);
    if (owner.size >= SLICES_PER_READER_MAX) this.#evictOldest(owner);
    this.#bytes += slice.sizeBytes;
    this.markUsed({ slice, owner });
  }

  markUsed(cached: CachedSlice): void {
    this.#all.delete(cached);
    this.#all.add(cached);
    cached.owner.delete(cached);
    cached.owner.add(cached);
  }

  evict(cached: CachedSlice): void {
    this.#all.delete(cached);
    cached.owner.delete(cached);
    this.#bytes -= cached.slice?.sizeBytes ?? 0;
    cached.slice = undefined;
  }

  #evictOldest(from: ReadonlySet<CachedSlice>): void {
    this.evict(from.values().next().value!);
  }
}

/** Random access to the committed records of a partition. */
export class SliceReader {
  readonly #slices = new Set<CachedSlice>();
  #isClosed = false;

  constructor(
    private readonly partition: Partition,
    private readonly cache: SliceCache,
    private readonly codecs: RecordCodecs,
  ) {}

  /** The slice that covers an offset below the last stable one. Synchronous unless the disk is needed. */
  sliceAt(offset: number, readBytes: number, keysOnly: boolean = false): LogSlice | Promise<LogSlice> {
    for (const cached of this.#slices) {
      const slice = cached.slice!;
      if (offset < slice.from || offset >= slice.end) continue;
      this.cache.markUsed(cached);
      return slice;
    }
    const decode = (read: ShareRead): LogSlice => {
      const slice = new LogSlice(Math.min(offset, read.batches[0]?.baseOffset ?? offset), read, this.codecs, keysOnly);
      if (read.sizeBytes > 0 && !keysOnly && !this.#isClosed) this.cache.add(slice, this.#slices);
      return slice;
    };
    const read = readForGroup(this.partition, COMMITTED, offset, readBytes);
    return read instanceof Promise ? read.then(decode) : decode(read);
  }

  /** Drops the slices that end at or before an offset. */
  discardBefore(offset: number): void {
    for (const cached of this.#slices) if (cached.slice!.end <= offset) this.cache.evict(cached);
  }

  close(): void {
    this.#isClosed = true;
    this.discardBefore(Infinity);
  }
}
