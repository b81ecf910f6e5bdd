const TOKENS_PER_MS = 1_000;

/**
 * Issues rising fencing tokens. They follow the wall clock in microseconds, so a successor with no memory of this object
 * continues above them, provided that its clock is later than this one's was at the last token.
 */
export class FencingTokens {
  #next = 1;

  /** Returns the first of `count` consecutive tokens. */
  issue(count: number, nowMs: number): number {
    const first = Math.max(this.#next, Math.floor(nowMs) * TOKENS_PER_MS);
    this.#next = first + count;
    return first;
  }
}
