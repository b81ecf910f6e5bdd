import { JOB_LIMITS } from './limits.js';
import { POSTPONED } from './table/rows.js';
import type { Transitions } from './transitions.js';

/** Keeps rates going when the wall clock steps back, or is behind that of the queue's previous leader. */
export class ClockSteps {
  #latestMs: number | undefined;

  /** After a step, it shortens the waits of tenants, and makes the postponed jobs available. That scans all jobs. */
  observe(transitions: Transitions, nowMs: number): void {
    const { rows, tenants, counters } = transitions.table;
    this.#latestMs = Math.max(this.#latestMs ?? counters.lastToken / 1_000, nowMs);
    if (this.#latestMs - nowMs < JOB_LIMITS.clockStepMs) return;
    this.#latestMs = nowMs;
    tenants.resetClock(nowMs);
    for (let slot = 0; slot < rows.end; slot++) if (rows.state[slot] === POSTPONED) transitions.makeAvailable(slot);
  }
}
