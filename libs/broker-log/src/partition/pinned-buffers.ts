/** A cached batch, whose bytes are all of `chunk`. */
interface CachedBatch {
  chunk: Uint8Array;
}

interface Pins {
  readonly batches: Set<CachedBatch>;
  usedBytes: number;
}

/** A buffer is sparse while cached batches use less than this share of it. */
const SPARSE_BELOW = 1 / 4;
/** The share of the limit for sparse buffers. It covers those that busy partitions are filling or evicting. */
const SPARSE_SHARE = 1 / 4;

/**
 * Limits the larger buffers that cached batches keep in memory.
 *
 * A batch is usually a view of a network buffer of up to 1 MiB. If its partition is quiet and its connection is busy,
 * each cached batch pins another one. Above the limit, the batches in the oldest buffer are replaced with copies.
 * Sparse buffers have a lower limit, because a small copy frees each of them.
 */
export class PinnedBuffers {
  #sizeBytes = 0;
  #sparseBytes = 0;
  readonly #pins = new Map<ArrayBufferLike, Pins>();
  readonly #sparse = new Set<ArrayBufferLike>();

  constructor(private readonly bytesMax: number) {}

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  add(batch: CachedBatch): void {
    const { buffer, byteLength } = batch.chunk;
    if (2 * byteLength > buffer.byteLength) return; // A copy would free less than it takes.
    let pins = this.#pins.get(buffer);
    if (pins === undefined) {
      this.#pins.set(buffer, (pins = { batches: new Set(), usedBytes: 0 }));
      this.#sizeBytes += buffer.byteLength;
    }
    pins.batches.add(batch);
    this.#countUse(buffer, pins, byteLength);
    while (this.#sparseBytes > SPARSE_SHARE * this.bytesMax) this.#unpin(this.#sparse.keys().next().value!);
    while (this.#sizeBytes > this.bytesMax) this.#unpin(this.#pins.keys().next().value!);
  }

  /** Copies nothing, because the caller may be about to evict the buffer's other batches too. */
  delete(batch: CachedBatch): void {
    const { buffer, byteLength } = batch.chunk;
    const pins = this.#pins.get(buffer);
    if (pins?.batches.delete(batch) !== true) return;
    if (pins.batches.size === 0) this.#forget(buffer);
    else this.#countUse(buffer, pins, -byteLength);
  }

  #countUse(buffer: ArrayBufferLike, pins: Pins, changeBytes: number): void {
    pins.usedBytes += changeBytes;
    this.#setSparse(buffer, pins.usedBytes < SPARSE_BELOW * buffer.byteLength);
  }

  #setSparse(buffer: ArrayBufferLike, isSparse: boolean): void {
    if (isSparse === this.#sparse.has(buffer)) return;
    if (isSparse) this.#sparse.add(buffer);
    else this.#sparse.delete(buffer);
    this.#sparseBytes += isSparse ? buffer.byteLength : -buffer.byteLength;
  }

  #unpin(buffer: ArrayBufferLike): void {
    for (const batch of this.#pins.get(buffer)!.batches) batch.chunk = new Uint8Array(batch.chunk);
    this.#forget(buffer);
  }

  #forget(buffer: ArrayBufferLike): void {
    this.#pins.delete(buffer);
    this.#sizeBytes -= buffer.byteLength;
    this.#setSparse(buffer, false);
  }
}
