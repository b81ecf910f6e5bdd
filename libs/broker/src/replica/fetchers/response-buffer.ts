/**
 * A reusable buffer for the responses of one fetch loop. Reuse is safe because a follower fetches again only after it
 * has written the previous response. A new buffer would cost more than the write: a page fault per page, plus garbage
 * collection.
 *
 * A buffer that is not released stays with its holder. An idle loop's buffer can be garbage collected.
 */
export class ResponseBuffer {
  #last: WeakRef<ArrayBuffer> | undefined;
  #isFree = false;

  /** Returns `bytes` bytes of arbitrary content. */
  readonly take = (bytes: number): Uint8Array => {
    let memory = this.#isFree ? this.#last?.deref() : undefined;
    if (memory === undefined || memory.byteLength < bytes) {
      memory = new ArrayBuffer(2 ** (32 - Math.clz32(bytes)));
      this.#last = new WeakRef(memory);
    }
    this.#isFree = false;
    return new Uint8Array(memory, 0, bytes);
  };

  /** Marks the last buffer as no longer in use. */
  release(): void {
    this.#isFree = true;
  }
}
