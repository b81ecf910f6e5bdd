/** A cached batch, whose bytes are all of `chunk`. */
interface CachedBatch {
  chunk: Uint8Array;
}

/**
 * Limits the larger buffers that cached batches keep in memory.
 *
 * A batch is usually a view of a network buffer of up to 1 MiB. If its partition is quiet and its connection is busy,
 * each cached batch pins another one. Above the limit, the batches in the oldest buffer are replaced with copies.
 */
export class PinnedBuffers {
  #sizeBytes = 0;
  readonly #batches = new Map<ArrayBufferLike, Set<CachedBatch>>();

  constructor(private readonly bytesMax: number) {}

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  add(batch: CachedBatch): void {
    const { buffer, byteLength } = batch.chunk;
    if (2 * byteLength > buffer.byteLength) return; // A copy would free less than it takes.
    const batches = this.#batches.get(buffer);
    if (batches !== undefined) return void batches.add(batch);
    this.#batches.set(buffer, new Set([batch]));
    this.#sizeBytes += buffer.byteLength;
    while (this.#sizeBytes > this.bytesMax) this.#unpinOldest();
  }

  delete(batch: CachedBatch): void {
    const { buffer } = batch.chunk;
    const batches = this.#batches.get(buffer);
    if (batches?.delete(batch) === true && batches.size === 0) this.#forget(buffer);
  }

  #unpinOldest(): void {
    const [buffer, batches] = this.#batches.entries().next().value!;
    for (const batch of batches) batch.chunk = new Uint8Array(batch.chunk);
    this.#forget(buffer);
  }

  #forget(buffer: ArrayBufferLike): void {
    this.#batches.delete(buffer);
    this.#sizeBytes -= buffer.byteLength;
  }
}
