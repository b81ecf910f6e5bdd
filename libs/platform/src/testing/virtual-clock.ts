import { setImmediate as nextTick } from 'node:timers/promises';
import type { Clock, Timer } from '@trunkline/kernel';

interface VirtualTimer {
  readonly dueMs: number;
  /** Undefined once the timer has been cancelled or has fired. */
  run: (() => void) | undefined;
}

/** The initial monotonic time. It is not 0, which callers might treat as "never". */
const START_MS = 1_000_000;
/** 14 November 2023, 22:30 UTC. */
const EPOCH_MS = 1_700_001_000_000;
/** The event-loop ticks that a timer's work gets to finish, which is enough unless it waits for I/O. */
const SETTLE_TICKS = 4;

/** A clock for tests that advances only when told to. */
export class VirtualClock implements Clock {
  #now = START_MS;
  /** Sorted by due time, then by creation order. */
  readonly #timers: VirtualTimer[] = [];
  #pending = 0;

  /** `epochMs` is the initial value of `nowMs`. */
  constructor(readonly epochMs = EPOCH_MS) {}

  /** The number of pending timers. */
  get pending(): number {
    return this.#pending;
  }

  /** The time until the next timer is due, or undefined if there is none. */
  get untilNextMs(): number | undefined {
    while (this.#timers[0] !== undefined && this.#timers[0].run === undefined) this.#timers.shift();
    const [next] = this.#timers;
    return next === undefined ? undefined : Math.max(0, next.dueMs - this.#now);
  }

  nowMs(): number {
    return this.epochMs + this.#now - START_MS;
  }

  monotonicMs(): number {
    return this.#now;
  }

  after(delayMs: number, run: () => void): Timer {
    const timer: VirtualTimer = { dueMs: this.#now + delayMs, run };
    this.#timers.splice(this.#insertionIndex(timer.dueMs), 0, timer);
    this.#pending += 1;
    return { cancel: () => void this.#take(timer) };
  }

  /** Advances by `ms` and runs the due timers in order. It does not wait for asynchronous work that they start. */
  advance(ms: number): void {
    const untilMs = this.#now + ms;
    for (let leftMs = this.untilNextMs; leftMs !== undefined; leftMs = this.untilNextMs) {
      if (this.#now + leftMs > untilMs) break;
      this.#now += leftMs;
      const timer = this.#timers.shift();
      if (timer !== undefined) this.#take(timer)?.();
    }
    this.#now = untilMs;
  }

  /** Like {@link advance}, but awaits `settle` after each timer, so that its work finishes before time advances. */
  async pass(ms: number, settle: () => Promise<void> = awaitTicks): Promise<void> {
    const untilMs = this.#now + ms;
    await settle();
    for (let leftMs = this.untilNextMs; leftMs !== undefined; leftMs = this.untilNextMs) {
      if (this.#now + leftMs > untilMs) break;
      this.advance(leftMs);
      await settle();
    }
    this.advance(Math.max(0, untilMs - this.#now));
  }

  #take(timer: VirtualTimer): (() => void) | undefined {
    const { run } = timer;
    timer.run = undefined;
    if (run !== undefined) this.#pending -= 1;
    return run;
  }

  /** Returns the insertion index after all timers that are due at or before `dueMs`. */
  #insertionIndex(dueMs: number): number {
    let [low, high] = [0, this.#timers.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#timers[middle]?.dueMs ?? 0) <= dueMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

async function awaitTicks(): Promise<void> {
  for (let tick = 0; tick < SETTLE_TICKS; tick++) await nextTick();
}
