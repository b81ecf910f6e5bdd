import type { Clock, Timer } from '@trunkline/kernel';
import type { Recurrence } from '../../schedules/recurrence.js';

/** A timer cannot wait much longer. */
const TIMER_MS_MAX = 86_400_000;

/** Reports the times of a recurrence that pass while one run is in progress. */
export class OverlapTimer {
  #nextMs: number | undefined;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly recurrence: Recurrence,
    startedMs: number,
    private readonly onPassed: (times: readonly number[]) => void,
  ) {
    this.#nextMs = recurrence.next(startedMs);
    this.#wait();
  }

  /** Also reports the times that passed while the event loop was blocked. */
  stop(): void {
    this.#timer?.cancel();
    this.#report();
  }

  #wait(): void {
    if (this.#nextMs === undefined) return;
    this.#timer = this.clock.after(Math.max(0, Math.min(TIMER_MS_MAX, this.#nextMs - this.clock.nowMs())), () => {
      this.#report();
      this.#wait();
    });
  }

  #report(): void {
    const nowMs = this.clock.nowMs();
    const times: number[] = [];
    for (; this.#nextMs !== undefined && this.#nextMs <= nowMs; this.#nextMs = this.recurrence.next(this.#nextMs))
      times.push(this.#nextMs);
    if (times.length > 0) this.onPassed(times);
  }
}
