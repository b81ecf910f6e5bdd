import type { Clock } from '@trunkline/kernel';
import type { EngineQueue } from '../../../core/port/job-store.js';

const VALID_MS = 1_000;

/**
 * Finds out whether jobs wait for a worker that is at one of its limits. Such a worker does not claim, and it counts as
 * stalled only if it holds others up. The probe has no timer: it sends a request when the worker's status is read.
 */
export class BacklogProbe {
  /** The latest result. */
  exists = true;
  #checkedMs = -Infinity;

  constructor(
    private readonly clock: Clock,
    private readonly stored: EngineQueue,
  ) {}

  refresh(): void {
    if (this.clock.monotonicMs() - this.#checkedMs < VALID_MS) return;
    this.#checkedMs = Infinity;
    void this.stored
      .stats()
      .then(
        ({ counts }) => counts.waiting > 0,
        () => true,
      )
      .then((exists) => {
        this.exists = exists;
        this.#checkedMs = this.clock.monotonicMs();
      });
  }
}
