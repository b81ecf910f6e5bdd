import type { RunningJob } from '../../core/message.js';
import { progressText } from '../../queues/job-results.js';
import type { StateWriter } from './state-writer.js';
import type { JobProgress } from '../../queues/job-types.js';

/** One attempt at a tracked job. */
export class JobAttempt implements RunningJob {
  result: unknown;

  constructor(
    private readonly writer: StateWriter,
    readonly id: string,
    readonly enqueueId: string,
    readonly owner: string,
  ) {}

  async progress(value: unknown): Promise<void> {
    // A copy, because the operation is serialized later.
    const progress = JSON.parse(progressText(this.writer.queue, value)) as JobProgress;
    try {
      await this.writer.writeProgress(['progress', this.id, this.enqueueId, this.owner, progress]);
    } catch {
      // Progress is not worth failing the job for. A lasting outage is reported when the attempt ends.
    }
  }
}
