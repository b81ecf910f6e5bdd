import { EMPTY_BYTES, type Offset } from '@trunkline/kernel';
import type { RecordBatch } from '@trunkline/kafka-records';
import type { LogRead } from '../log.js';
import { PinnedBuffers } from './pinned-buffers.js';

/**
 * Smaller batches are copied next to each other, so that they are sent as one chunk and do not retain a network buffer.
 */
const COPIED_BELOW_BYTES = 4 * 1024;
const CHUNK_BYTES_MIN = 4 * 1024;
const CHUNK_BYTES_MAX = 64 * 1024;
const TAIL_BYTES_MAX = 8 * 1024 * 1024;
const TAIL_BUDGET_BYTES = 16 * 1024 * 1024;

/**
 * A byte range of a chunk. Creating a view costs more than the append itself, so one view is created for many batches.
 */
export interface ByteSlice {
  readonly chunk: Uint8Array;
  readonly start: number;
  readonly end: number;
}

interface TailEntry extends ByteSlice {
  /** {@link PinnedBuffers} may replace it with a copy. */
  chunk: Uint8Array;
  readonly baseOffset: number;
  readonly nextOffset: number;
}

/** Replaces an evicted entry until the list is compacted, so that the entry's bytes can be garbage collected. */
const DROPPED: TailEntry = { baseOffset: -1, nextOffset: -1, chunk: EMPTY_BYTES, start: 0, end: 0 };

/** The memory limit shared by tail caches. Above it, the caches that were filled first are halved. */
export class TailBudget {
  /** @internal */
  readonly pinned: PinnedBuffers;
  #usedBytes = 0;
  readonly #caches = new Set<TailCache>();

  constructor(readonly bytesMax: number) {
    this.pinned = new PinnedBuffers(bytesMax);
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** @internal */
  took(cache: TailCache, bytes: number): void {
    if (this.#usedBytes === 0 || cache.sizeBytes === bytes) this.#caches.add(cache);
    this.#usedBytes += bytes;
    while (this.#usedBytes > this.bytesMax && this.#caches.size > 0) {
      const [first] = this.#caches;
      this.#caches.delete(first!);
      first!.shrinkTo(first!.sizeBytes >> 1);
      if (first!.sizeBytes > 0) this.#caches.add(first!); // Move it to the back of the eviction order.
    }
  }

  /** @internal */
  gave(cache: TailCache, bytes: number): void {
    this.#usedBytes -= bytes;
    if (cache.sizeBytes === 0) this.#caches.delete(cache);
  }
}

/** Keeps a log's newest batches in memory, so that reads of the tail are synchronous and copy nothing. */
export class TailCache {
  #entries: TailEntry[] = [];
  /** Entries before this index have been evicted. */
  #head = 0;
  #sizeBytes = 0;
  #chunk = new Uint8Array(0);
  #chunkEnd = 0;

  constructor(
    readonly bytesMax: number = TAIL_BYTES_MAX,
    private readonly budget: TailBudget = new TailBudget(TAIL_BUDGET_BYTES),
  ) {}

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The first cached offset, or undefined if the cache is empty. */
  get startOffset(): number | undefined {
    return this.#entries[this.#head]?.baseOffset;
  }

  /** Caches a batch whose offsets are assigned. Returns the bytes to write, which never change afterwards. */
  add(batch: RecordBatch): ByteSlice {
    const bytes = batch.bytes;
    const size = bytes.byteLength;
    let chunk = bytes;
    let start = 0;
    if (size < COPIED_BELOW_BYTES) {
      start = this.#allocate(size);
      chunk = this.#chunk;
      chunk.set(bytes, start);
    }
    const { baseOffset, nextOffset } = batch;
    const entry: TailEntry = { baseOffset, nextOffset, chunk, start, end: start + size };
    this.#entries.push(entry);
    if (size >= COPIED_BELOW_BYTES) this.budget.pinned.add(entry);
    this.#sizeBytes += size;
    if (this.#sizeBytes > this.bytesMax) this.shrinkTo(this.bytesMax);
    this.budget.took(this, size);
    return entry;
  }

  /**
   * Like {@link add}, for a batch in borrowed memory. A batch too large to copy is not cached, and empties the cache.
   */
  addBorrowed(batch: RecordBatch): ByteSlice {
    const { bytes } = batch;
    if (bytes.byteLength < COPIED_BELOW_BYTES) return this.add(batch);
    this.shrinkTo(0);
    return { chunk: bytes, start: 0, end: bytes.byteLength };
  }

  /** Implements {@link Log.read}. Returns undefined if `from` is before the cached range. */
  read(from: number, until: number, bytesMax: number, atLeastOne: boolean): LogRead | undefined {
    const entries = this.#entries;
    if (this.#head === entries.length || from < entries[this.#head]!.baseOffset) return undefined;
    const chunks: Uint8Array[] = [];
    let sizeBytes = 0;
    let nextOffset = from;
    let at = this.#find(from);
    while (at < entries.length) {
      const first = entries[at]!;
      let end = first.start;
      for (let entry: TailEntry | undefined = first; entry !== undefined; entry = entries[at]) {
        if (entry.chunk !== first.chunk || entry.start !== end) break;
        if (
          entry.baseOffset >= until ||
          !fits(sizeBytes + entry.end - first.start, bytesMax, atLeastOne && nextOffset === from)
        ) {
          at = entries.length;
          break;
        }
        end = entry.end;
        nextOffset = entry.nextOffset;
        at += 1;
      }
      if (end === first.start) break;
      sizeBytes += end - first.start;
      const coversChunk = first.start === 0 && end === first.chunk.byteLength;
      chunks.push(coversChunk ? first.chunk : first.chunk.subarray(first.start, end));
    }
    return { chunks, sizeBytes, nextOffset: nextOffset as Offset };
  }

  /** Evicts the oldest batches until at most `bytesMax` bytes remain. */
  shrinkTo(bytesMax: number): void {
    let freed = 0;
    while (this.#sizeBytes - freed > bytesMax && this.#head < this.#entries.length) {
      freed += this.#release(this.#entries[this.#head]!);
      this.#entries[this.#head++] = DROPPED;
    }
    if (this.#head > 64 && this.#head * 2 > this.#entries.length) this.#compact();
    this.#free(freed);
  }

  /** Evicts the batches that start before `offset`. */
  dropBefore(offset: number): void {
    while ((this.startOffset ?? offset) < offset) this.shrinkTo(this.#sizeBytes - 1);
  }

  /** Drops the batches that contain offset `end` or later ones. */
  truncateTo(end: number): void {
    let freed = 0;
    while (this.#entries.length > this.#head && this.#entries.at(-1)!.nextOffset > end) {
      freed += this.#release(this.#entries.pop()!);
    }
    this.#chunk = new Uint8Array(0);
    this.#chunkEnd = 0;
    this.#free(freed);
  }

  clear(): void {
    this.truncateTo(0);
  }

  /** Returns the size of an entry that leaves the cache. */
  #release(entry: TailEntry): number {
    const size = entry.end - entry.start;
    if (size >= COPIED_BELOW_BYTES) this.budget.pinned.delete(entry);
    return size;
  }

  #free(bytes: number): void {
    if (bytes === 0) return;
    this.#sizeBytes -= bytes;
    this.budget.gave(this, bytes);
  }

  #compact(): void {
    this.#entries = this.#entries.slice(this.#head);
    this.#head = 0;
  }

  /** Returns the index of the entry that contains `offset`, or of the first entry after it. */
  #find(offset: number): number {
    const entries = this.#entries;
    let low = this.#head;
    let high = entries.length;
    if (entries[high - 1]!.baseOffset <= offset) low = high - 1; // Fast path for consumers at the tail.
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (entries[middle]!.nextOffset <= offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Allocates `size` bytes in the current chunk, or in a new one if they do not fit. Returns their position. */
  #allocate(size: number): number {
    if (this.#chunk.byteLength - this.#chunkEnd < size) {
      const larger = Math.min(CHUNK_BYTES_MAX, Math.max(CHUNK_BYTES_MIN, this.#chunk.byteLength * 2));
      this.#chunk = new Uint8Array(larger);
      this.#chunkEnd = 0;
    }
    const start = this.#chunkEnd;
    this.#chunkEnd += size;
    return start;
  }
}

function fits(sizeBytes: number, bytesMax: number, first: boolean): boolean {
  return sizeBytes <= bytesMax || first;
}
