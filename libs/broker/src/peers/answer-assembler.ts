import { checkedFrameSize } from '../server/frame-size.js';

/**
 * Copies the frames of a stream of bytes, which are only lent, into the memory that their receiver wants them in.
 *
 * Memory is taken for what a size claims, up to `frameBytesMax`: this is for nodes that were asked, not for strangers.
 */
export class AnswerAssembler {
  readonly #size = new Uint8Array(4);
  /** What is being filled: the size, or the frame behind it. */
  #target: Uint8Array = this.#size;
  #filled = 0;

  constructor(
    private readonly frameBytesMax: number,
    /** Exactly so many bytes, for the frame that begins. */
    private readonly memoryFor: (bytes: number) => Uint8Array,
  ) {}

  /** What is missing of the frame that has begun: bytes that are read there need no copy. Undefined between frames. */
  get room(): Uint8Array | undefined {
    return this.#target === this.#size ? undefined : this.#target.subarray(this.#filled);
  }

  /** Each frame that `bytes` make whole, without its size; the next is begun only when it is asked for. Throws FrameRefused. */
  *framesEndedBy(bytes: Uint8Array): Generator<Uint8Array> {
    for (let at = 0; ;) {
      const target = this.#target;
      const part = bytes.subarray(at, at + target.byteLength - this.#filled);
      const isInPlace = part.byteOffset === target.byteOffset + this.#filled && part.buffer === target.buffer;
      if (!isInPlace) target.set(part, this.#filled);
      at += part.byteLength;
      this.#filled += part.byteLength;
      if (this.#filled < target.byteLength) return;
      this.#filled = 0;
      if (target === this.#size) {
        const claimed = (target[0]! << 24) | (target[1]! << 16) | (target[2]! << 8) | target[3]!;
        this.#target = this.memoryFor(checkedFrameSize(claimed, this.frameBytesMax));
      } else {
        this.#target = this.#size;
        yield target;
      }
    }
  }
}
