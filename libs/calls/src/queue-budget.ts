import { CALL_LIMITS } from './limits.js';

/** Bounds the bytes of the requests that wait in all routers of one host. */
export class QueueBudget {
  #usedBytes = 0;

  constructor(private readonly maxBytes: number = CALL_LIMITS.queuedBytesMax) {}

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /**
   * Returns false, and takes nothing, if the bytes do not fit. A queue that already has `heldBytes` must leave as many
   * free, so that one call cannot use up the budget of the others.
   */
  acquire(bytes: number, heldBytes: number): boolean {
    if (this.#usedBytes + bytes + heldBytes > this.maxBytes) return false;
    this.#usedBytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
  }
}
