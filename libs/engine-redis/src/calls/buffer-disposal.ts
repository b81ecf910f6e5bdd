/** Buffers are freed in batches of this size, which share one immediate. */
const BATCH_BYTES = 256 * 1024;

/**
 * Frees buffers without the garbage collector. V8 counts every new buffer against the limit of the old generation. In a
 * small heap, 8 MB of them between two scavenges start a full collection.
 */
export class BufferDisposal {
  #buffers: ArrayBuffer[] = [];
  #bytes = 0;

  /** Detaches the buffer, but only after the ticks and immediates that are already scheduled have run. */
  add(buffer: ArrayBuffer): void {
    this.#buffers.push(buffer);
    this.#bytes += buffer.byteLength;
    if (this.#bytes < BATCH_BYTES) return;
    setImmediate(detach, this.#buffers);
    [this.#buffers, this.#bytes] = [[], 0];
  }
}

function detach(buffers: readonly ArrayBuffer[]): void {
  for (const buffer of buffers) buffer.transfer(0);
}
