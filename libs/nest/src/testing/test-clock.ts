import { setImmediate as nextTick } from 'node:timers/promises';
import type { Timer } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';

/** A virtual clock on which a timer without a delay runs by itself, because it waits only for the event loop. */
export class TestClock extends VirtualClock {
  override after(delayMs: number, run: () => void): Timer {
    if (delayMs <= 0) void nextTick().then(() => this.advance(0));
    return super.after(delayMs, run);
  }
}
