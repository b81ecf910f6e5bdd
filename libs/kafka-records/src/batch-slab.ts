const SLAB_BYTES = 64 * 1024;
/** Larger buffers are allocated separately, because a few of them would use up a slab. */
const SHARED_BYTES_MAX = 8 * 1024;

/**
 * An allocator for many small, short-lived batches. Slicing a slab costs a tenth of an allocation.
 *
 * A slab stays in memory as long as any slice of it does, so it is unsuitable for long-lived batches. Memory is never
 * handed out twice, except for an unused end that `keep` has returned.
 */
export class BatchSlab {
  #slab = new ArrayBuffer(0);
  #size = 0;
  #latest: Uint8Array | undefined;
  #at = 0;

  /** Allocates `length` bytes with unspecified content. */
  take(length: number): Uint8Array<ArrayBuffer> {
    if (length > SHARED_BYTES_MAX) return new Uint8Array(length);
    if (this.#size - this.#at < length) {
      this.#slab = new ArrayBuffer(SLAB_BYTES);
      this.#size = SLAB_BYTES;
      this.#at = 0;
    }
    const piece = new Uint8Array(this.#slab, this.#at, length);
    this.#at += length;
    this.#latest = piece;
    return piece;
  }

  /** Returns the first `used` bytes of an allocation, and frees the rest if it was the latest one. */
  keep(piece: Uint8Array<ArrayBuffer>, used: number): Uint8Array<ArrayBuffer> {
    if (piece === this.#latest) this.#at = piece.byteOffset + used;
    return piece.subarray(0, used);
  }
}
