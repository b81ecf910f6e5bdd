import type { Clock, Timer } from './clock.js';

const aligned = new WeakMap<Clock, Clock>();

/**
 * The variant of a clock for periodic timers. A timer fires at the next multiple of its delay, so the first one may be
 * early, and timers that are due together wake the process once. A wake-up costs an idle process more than its work does.
 */
export function alignedClock(clock: Clock): Clock {
  return aligned.getOrInsertComputed(clock, () => new AlignedClock(clock));
}

/** The callbacks that are due at one time. */
interface Tick {
  readonly timer: Timer;
  readonly callbacks: Set<() => void>;
}

class AlignedClock implements Clock {
  readonly #ticks = new Map<number, Tick>();
  /** Node may fire a timer just before its time, which must not schedule that time again. */
  #firedMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  nowMs(): number {
    return this.clock.nowMs();
  }

  monotonicMs(): number {
    return this.clock.monotonicMs();
  }

  after(delayMs: number, run: () => void): Timer {
    const periodMs = Math.max(1, Math.floor(delayMs));
    const nowMs = this.clock.monotonicMs();
    // Fake timers set the clock back when they are installed or removed.
    if (this.#firedMs > nowMs + periodMs) this.#firedMs = -Infinity;
    const dueMs = (Math.floor(Math.max(nowMs, this.#firedMs) / periodMs) + 1) * periodMs;
    const { timer, callbacks } = this.#ticks.get(dueMs) ?? this.#schedule(dueMs, nowMs);
    const callback = (): void => run();
    callbacks.add(callback);
    const cancel = (): void => {
      if (!callbacks.delete(callback) || callbacks.size > 0) return;
      timer.cancel();
      this.#ticks.delete(dueMs);
    };
    return { cancel };
  }

  #schedule(dueMs: number, nowMs: number): Tick {
    const callbacks = new Set<() => void>();
    const timer = this.clock.after(Math.ceil(dueMs - nowMs), () => {
      this.#ticks.delete(dueMs);
      this.#firedMs = Math.max(this.#firedMs, dueMs);
      for (const callback of callbacks) callback();
    });
    const tick = { timer, callbacks };
    this.#ticks.set(dueMs, tick);
    return tick;
  }
}
