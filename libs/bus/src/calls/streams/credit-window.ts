import type { StreamFrame } from './stream-frames.js';

/**
 * The receiving side's flow control for a stream: the next expected frame, and how many items the sender may have sent
 * in total.
 */
export class CreditWindow {
  granted: number;
  #expected = 0;
  #consumed = 0;

  /** `size` is the number of items that may be in flight or unread. */
  constructor(readonly size: number) {
    this.granted = size;
  }

  /** Whether the frame was already received. */
  isDuplicate({ sequence }: Pick<StreamFrame, 'sequence'>): boolean {
    return sequence < this.#expected;
  }

  /** Records the next frame. Returns a description of the problem if the frame violates the protocol. */
  receive({ kind, sequence }: Pick<StreamFrame, 'kind' | 'sequence'>): string | undefined {
    if (sequence > this.#expected) return `frame ${this.#expected} is missing`;
    this.#expected += 1;
    return kind === 'item' && sequence >= this.granted ? 'the sender exceeded its credit' : undefined;
  }

  /** Records that an item was read. Returns true if new credit should be sent, which happens every half window. */
  consume(): boolean {
    this.#consumed += 1;
    if (this.#consumed + this.size - this.granted < Math.max(1, this.size / 2)) return false;
    this.replenish();
    return true;
  }

  /** Grants credit for all free buffer space. */
  replenish(): void {
    this.granted = this.#consumed + this.size;
  }
}
