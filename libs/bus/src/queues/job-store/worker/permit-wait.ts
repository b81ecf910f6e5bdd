import type { Clock, Timer } from '@trunkline/kernel';
import type { JobWorker, LeaseReference } from '../../../core/port/job-store.js';

/** A shorter wait is not worth two requests to a remote store. */
const REPORT_AFTER_MS = 20;

/**
 * Shows a leased job as `waiting` in the store while it waits for a permit or a slot, so that purges, tenant rates and
 * `maxWaiting` see it.
 */
export class PermitWait {
  readonly #timer: Timer;
  #reported: Promise<unknown> | undefined;

  constructor(
    clock: Clock,
    private readonly worker: JobWorker,
    private readonly lease: LeaseReference,
  ) {
    this.#timer = clock.after(worker.isLocal === true ? 0 : REPORT_AFTER_MS, () => {
      // The renewals report a lasting outage.
      this.#reported = worker.mark(lease, 'waiting').catch(() => {});
    });
  }

  /** Makes the job `running` again, and resolves with whether it may start. Call it again if it rejects. */
  async end(): Promise<boolean> {
    this.cancel();
    if (this.#reported === undefined) return true;
    await this.#reported;
    return await this.worker.mark(this.lease, 'running');
  }

  cancel(): void {
    this.#timer.cancel();
  }
}
