import type { Clock, Timer } from '@trunkline/kernel';

/** A responder's slots are reduced when its runs keep the event loop busy for this long without a break. */
const BLOCKED_MS = 250;
/**
 * The reduced number of slots is chosen so that the runs of one event-loop tick take this long. It rises again while
 * they take less.
 */
const TARGET_MS = 125;
/** The responder gets all its slots back when no run has finished for this long. */
const LIFTED_AFTER_MS = 1_000;

/** The runs that have finished in one event-loop tick. */
interface Tick {
  readonly startedMs: number;
  readonly timer: Timer;
  finished: number;
  lastFinishedMs: number | undefined;
  /** The time spent in runs that both started and finished in this tick, which is certainly their own. */
  ownMs: number;
  /**
   * For runs that started in an earlier tick: the sum of the gaps between their ends, and the longest gap. The longest
   * one is not counted as busy time, because other code may have caused it.
   */
  betweenMs: number;
  longestBetweenMs: number;
}

/**
 * Reduces the slots of a responder whose handler blocks the event loop instead of waiting for I/O. Its requests would
 * otherwise queue in the event loop, where the router can neither reject them nor give them to another instance, and
 * all would time out.
 */
export class BlockingLimit {
  slots = Infinity;
  #tick: Tick | undefined;
  #liftTimer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly responder: { readonly concurrency: number; running(): number; limitChanged(): void },
  ) {}

  started(nowMs: number): void {
    this.#currentTick(nowMs);
  }

  finished(startedMs: number): void {
    const nowMs = this.clock.monotonicMs();
    const tick = this.#currentTick(nowMs);
    const { lastFinishedMs } = tick;
    if (startedMs >= tick.startedMs) {
      tick.ownMs += nowMs - Math.max(startedMs, lastFinishedMs ?? startedMs);
    } else if (lastFinishedMs !== undefined) {
      tick.betweenMs += nowMs - lastFinishedMs;
      tick.longestBetweenMs = Math.max(tick.longestBetweenMs, nowMs - lastFinishedMs);
    }
    tick.finished += 1;
    tick.lastFinishedMs = nowMs;
    this.#liftTimer?.cancel();
    this.#liftTimer = undefined;
  }

  close(): void {
    this.#tick?.timer.cancel();
    this.#liftTimer?.cancel();
  }

  #currentTick(startedMs: number): Tick {
    return (this.#tick ??= {
      startedMs,
      timer: this.clock.after(1, () => this.#endTick()),
      finished: 0,
      lastFinishedMs: undefined,
      ownMs: 0,
      betweenMs: 0,
      longestBetweenMs: 0,
    });
  }

  #endTick(): void {
    const { finished, ownMs, betweenMs, longestBetweenMs } = this.#tick!;
    this.#tick = undefined;
    const busyMs = ownMs + betweenMs - longestBetweenMs;
    // A single slow run does not mean that requests are queuing. Fewer slots would only delay the requests after it.
    if (busyMs >= BLOCKED_MS && finished > 1) {
      const fitting = Math.max(1, Math.floor((finished * TARGET_MS) / busyMs));
      this.#set(Math.min(this.slots, this.responder.running() + fitting));
    } else if (busyMs < TARGET_MS) {
      this.#set(this.slots + finished);
    }
    if (this.slots !== Infinity) this.#liftTimer ??= this.clock.after(LIFTED_AFTER_MS, () => this.#set(Infinity));
  }

  #set(slots: number): void {
    const before = this.slots;
    this.slots = slots < this.responder.concurrency ? slots : Infinity;
    if (this.slots !== before) this.responder.limitChanged();
  }
}
