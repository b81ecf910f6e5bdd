/** The longest that a deferred frame waits for another one. */
const DEFER_MS = 8;

/** Frames that are not urgent, and wait to share a socket write with the next frame that is. */
export class DeferredFrames {
  /** When the oldest frame must be written; Infinity if there is none. */
  dueAtMs = Infinity;
  #chunks: Uint8Array[] = [];

  add(nowMs: number, chunks: readonly Uint8Array[]): void {
    this.dueAtMs = Math.min(this.dueAtMs, nowMs + DEFER_MS);
    for (const chunk of chunks) this.#chunks.push(chunk);
  }

  /** Removes and returns the chunks of all frames, in order. */
  take(): Uint8Array[] {
    const chunks = this.#chunks;
    this.#chunks = [];
    this.dueAtMs = Infinity;
    return chunks;
  }
}
