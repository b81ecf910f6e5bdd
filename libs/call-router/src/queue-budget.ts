import { CALL_LIMITS } from './limits.js';

/** Bounds the bytes of the requests that wait in all routers of one host. */
export class QueueBudget {
  #usedBytes = 0;

  constructor(private readonly maxBytes: number = CALL_LIMITS.queuedBytesMax) {}

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /**
   * Reserves `bytes` for a queue that already holds `heldBytes`. Returns false, and reserves nothing, unless at least
   * `heldBytes` stay free afterwards. One call therefore cannot use up the budget of the others.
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
