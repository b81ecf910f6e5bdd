import type { Steps } from '@trunkline/job-store';
import type { Clock } from '@trunkline/kernel';
import type { NextSlice } from './load-journal.js';

const SLICE_MS = 10;

/** Runs long work of a machine, and lets requests and heartbeats run between its slices. */
export async function runSliced<Result>(steps: Steps<Result>, clock: Clock, nextSlice: NextSlice): Promise<Result> {
  for (;;) {
    const untilMs = clock.monotonicMs() + SLICE_MS;
    do {
      const step = steps.next();
      if (step.done === true) return step.value;
    } while (clock.monotonicMs() < untilMs);
    await nextSlice();
  }
}
