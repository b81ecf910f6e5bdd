/** Holds an early batch, whose last frame may exceed the session's limit. */
const BUFFER_BYTES = 192 * 1024;
const BUFFERS_MAX = 8;
/** Node takes smaller buffers from a pool of its own. */
const REUSED_FROM_BYTES = 4_096;

export interface BatchBuffer {
  /** At least as long as was requested, and not cleared. */
  readonly bytes: Buffer;
  /** Call it once. Until Redis has responded, the client may still need the bytes, so they are not reusable. */
  release(isReusable: boolean): void;
}

/** Reuses the buffers of large batches, because V8 runs full garbage collections in proportion to the bytes of new ones. */
export class BatchBuffers {
  readonly #free: Buffer[] = [];
  #inUse = 0;

  take(size: number): BatchBuffer {
    if (size < REUSED_FROM_BYTES || size > BUFFER_BYTES || this.#inUse === BUFFERS_MAX)
      return { bytes: Buffer.allocUnsafe(size), release: () => {} };
    const bytes = this.#free.pop() ?? Buffer.allocUnsafe(BUFFER_BYTES);
    this.#inUse += 1;
    return {
      bytes,
      release: (isReusable) => {
        this.#inUse -= 1;
        if (isReusable) this.#free.push(bytes);
      },
    };
  }
}
