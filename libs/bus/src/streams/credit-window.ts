import type { StreamFrame } from './stream-frames.js';

/**
 * What the reading end of a stream knows of it: which frame comes next, and how many items the other end may have sent since
 * the beginning.
 */
export class CreditWindow {
  granted: number;
  #expected = 0;
  #consumed = 0;

  /** `size`: items that may be on their way or wait unread. */
  constructor(readonly size: number) {
    this.granted = size;
  }

  /** Whether the frame came before: it was delivered twice. */
  isDuplicate({ sequence }: Pick<StreamFrame, 'sequence'>): boolean {
    return sequence < this.#expected;
  }

  /** Takes note of the next frame. Answers what is wrong with it, in words. */
  receive({ kind, sequence }: Pick<StreamFrame, 'kind' | 'sequence'>): string | undefined {
    if (sequence > this.#expected) return `frame ${this.#expected} is missing`;
    this.#expected += 1;
    return kind === 'item' && sequence >= this.granted ? 'more was sent than was allowed' : undefined;
  }

  /** An item was read. Answers whether the other end should hear of it: half a window is worth a message. */
  consume(): boolean {
    this.#consumed += 1;
    if (this.#consumed + this.size - this.granted < Math.max(1, this.size / 2)) return false;
    this.replenish();
    return true;
  }

  /** Allows all that there is room for. */
  replenish(): void {
    this.granted = this.#consumed + this.size;
  }
}
