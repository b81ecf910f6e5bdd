import type { Clock, Timer } from '@trunkline/kernel';

/** A stream of this rate gets the full pause. */
const FAST_PER_MS = 4;
/** A stream of this rate gets half of it. A slower one is not worth the added latency. */
const STEADY_PER_MS = 0.5;
/** With fewer claims in the time of a full pause, half a pause would save none. */
const STEADY_CLAIMS = 3;
/** A claim of this size already spreads its fixed cost. */
const LARGE_CLAIM = 1_024;
/** A pause has held up its stream if less than this share of the earlier rate remains. */
const KEPT_RATE_SHARE = 0.75;
/** The longest backoff, in full pauses. A stream that every pause holds up loses under 1 % of its time. */
const BACKOFF_PAUSES_MAX = 128;

/**
 * Batches the store calls of a member that keeps up with a fast stream. Such a member would claim a few messages at a
 * time, and each call costs the store as much as dozens of messages. Slower streams and backlogs never pause.
 *
 * A pause slows a stream whose senders, keys or limits wait for outcomes. The next attempt then follows a backoff.
 */
export class ClaimPacer {
  /** The claims since `sinceMs`, between which it did not pause. */
  #recent = { sinceMs: -Infinity, claims: 0, messages: 0 };
  /** The stream's rate before the first of the current pauses. Undefined unless the last claim led to one. */
  #unpacedPerMs: number | undefined;
  #backoffPauses = 0;
  #backoffUntilMs = -Infinity;
  #pause: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly pauseMs: number,
    private readonly resumed: () => void,
  ) {}

  /** Claims and settlements wait while this is true. */
  get isPausing(): boolean {
    return this.#pause !== undefined;
  }

  claimed(count: number, hasBacklog: boolean): void {
    if (this.pauseMs === 0) return;
    const nowMs = this.clock.monotonicMs();
    const recent = this.#recent;
    const elapsedMs = nowMs - recent.sinceMs;
    const fastCount = FAST_PER_MS * this.pauseMs;
    const unpacedPerMs = this.#unpacedPerMs;
    recent.claims += 1;
    recent.messages += count;
    this.#unpacedPerMs = undefined;
    const perMs = recent.messages / elapsedMs;
    const isWindowOver = elapsedMs >= this.pauseMs;
    if (isWindowOver) this.#recent = { sinceMs: nowMs, claims: 0, messages: 0 };
    if (hasBacklog || count >= LARGE_CLAIM) return;
    if (count >= fastCount) {
      this.#backoffPauses = 0;
      return this.#start(nowMs, FAST_PER_MS);
    }
    if (unpacedPerMs !== undefined) return this.#continueIfKept(nowMs, perMs, unpacedPerMs);
    if (nowMs < this.#backoffUntilMs) return;
    const isSteady = isWindowOver && recent.claims >= STEADY_CLAIMS && perMs >= STEADY_PER_MS;
    if (isSteady || (recent.messages >= fastCount && perMs >= FAST_PER_MS)) this.#start(nowMs, perMs);
  }

  stop(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
  }

  #continueIfKept(nowMs: number, perMs: number, unpacedPerMs: number): void {
    if (perMs >= KEPT_RATE_SHARE * unpacedPerMs) {
      this.#backoffPauses = 0;
      return this.#start(nowMs, perMs, unpacedPerMs);
    }
    // The first miss may be a garbage collection of the sender, and has no backoff.
    this.#backoffUntilMs = nowMs + this.#backoffPauses * this.pauseMs;
    this.#backoffPauses = Math.min(Math.max(1, 2 * this.#backoffPauses), BACKOFF_PAUSES_MAX);
  }

  #start(nowMs: number, perMs: number, unpacedPerMs = perMs): void {
    this.#recent = { sinceMs: nowMs, claims: 0, messages: 0 };
    this.#unpacedPerMs = unpacedPerMs;
    this.#pause ??= this.clock.after(perMs >= FAST_PER_MS ? this.pauseMs : this.pauseMs / 2, () => {
      this.#pause = undefined;
      this.resumed();
    });
  }
}
