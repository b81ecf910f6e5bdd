/** The burst size, in seconds of the rate (KIP-599: eleven windows of one second). */
const BURST_SECONDS = 11;

/** A rate limiter that allows bursts of up to eleven seconds' worth of tokens. The caller supplies the time. */
export class TokenBucket {
  #tokens: number;
  #filledAtMs: number | undefined;

  constructor(private readonly perSecond: number) {
    this.#tokens = perSecond * BURST_SECONDS;
  }

  /** Takes a token and returns whether one was available. `nowMs` must be monotonic. */
  take(nowMs: number): boolean {
    const passedMs = nowMs - (this.#filledAtMs ?? nowMs);
    this.#filledAtMs = nowMs;
    const filled = this.#tokens + (passedMs / 1000) * this.perSecond;
    this.#tokens = Math.min(filled, this.perSecond * BURST_SECONDS);
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }
}
