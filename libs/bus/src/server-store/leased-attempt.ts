import type { RunningJob } from '../core/message.js';
import { progressText } from '../queues/job-results.js';
import type { LeasedJob } from './leased-job.js';

const DONE = Promise.resolve();

/** One attempt at a tracked job. It has one progress request in flight, and keeps only the latest value meanwhile. */
export class LeasedAttempt implements RunningJob {
  readonly id: string;
  result: unknown;
  /** Resolves when the latest progress is stored. Undefined if it already is. It never rejects. */
  storing: Promise<void> | undefined;
  #unsent: string | undefined;

  constructor(
    private readonly queue: string,
    private readonly job: LeasedJob,
  ) {
    this.id = job.id ?? '';
  }

  /** Throws `MISUSE` for an invalid value. */
  progress(value: unknown): Promise<void> {
    const isQueued = this.#unsent !== undefined;
    this.#unsent = progressText(this.queue, value);
    if (!isQueued) this.storing = (this.storing ?? DONE).then(() => this.#send());
    return this.storing ?? DONE;
  }

  async #send(): Promise<void> {
    const text = this.#unsent;
    this.#unsent = undefined;
    try {
      if (text !== undefined) await this.job.worker.progress(this.job, text);
    } catch {
      // Progress is not worth failing the job for. The renewals report a lasting outage.
    }
    if (this.#unsent === undefined) this.storing = undefined;
  }
}
