/**
 * Where the answers to one fetch loop land: the same memory again and again, for a follower asks only once the answer
 * before is in its files. New memory for each costs more than writing it does: a fault a page, and the collector's time.
 *
 * What is not given back is left to whoever holds it. The collector takes what an idle loop does not use.
 */
export class AnswerMemory {
  #last: WeakRef<ArrayBuffer> | undefined;
  #isFree = false;

  /** So many bytes, of any content. */
  readonly take = (bytes: number): Uint8Array => {
    let memory = this.#isFree ? this.#last?.deref() : undefined;
    if (memory === undefined || memory.byteLength < bytes) {
      memory = new ArrayBuffer(2 ** (32 - Math.clz32(bytes)));
      this.#last = new WeakRef(memory);
    }
    this.#isFree = false;
    return new Uint8Array(memory, 0, bytes);
  };

  /** Nobody reads what was taken last any more. */
  giveBack(): void {
    this.#isFree = true;
  }
}
