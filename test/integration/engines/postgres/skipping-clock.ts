import type { Clock } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';

/** The system clock, whose monotonic time a test can move ahead. Its timers keep their real length. */
export class SkippingClock implements Clock {
  #skippedMs = 0;
  readonly nowMs: Clock['nowMs'] = () => nodeClock.nowMs();
  readonly after: Clock['after'] = (...args) => nodeClock.after(...args);

  monotonicMs(): number {
    return nodeClock.monotonicMs() + this.#skippedMs;
  }

  skip(ms: number): void {
    this.#skippedMs += ms;
  }
}
