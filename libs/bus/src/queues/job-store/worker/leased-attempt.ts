import type { Clock } from '@trunkline/kernel';
import type { DeliveredMessage, RunningJob } from '../../../core/messages/message.js';
import { progressText } from '../../job-results.js';
import type { AnyQueue } from '../../queue-backend.js';
import { AttemptWriter } from '../../attempt-writer.js';
import type { LeasedJob } from './leased-job.js';

const DONE = Promise.resolve();

/** One attempt at a tracked job. It has one progress request in flight, and keeps only the latest value meanwhile. */
export class LeasedAttempt implements RunningJob {
  readonly id: string;
  result: unknown;
  /** Resolves when the latest progress is stored. Undefined if it already is. It never rejects. */
  storing: Promise<void> | undefined;
  /** Undefined until it emits or saves a checkpoint. */
  writer: AttemptWriter | undefined;
  /** Set when its handler has returned. */
  hasEnded = false;
  readonly #checkpoint: string | undefined;
  #unsent: string | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly contract: AnyQueue,
    private readonly job: LeasedJob,
    private readonly message: DeliveredMessage,
  ) {
    this.id = job.id ?? '';
    this.#checkpoint = job.checkpoint;
  }

  get checkpoint(): unknown {
    return this.#checkpoint === undefined ? undefined : (JSON.parse(this.#checkpoint) as unknown);
  }

  saveCheckpoint(checkpoint: unknown): Promise<void> {
    return this.#writer().saveCheckpoint(checkpoint);
  }

  emit(item: unknown): Promise<void> {
    return this.#writer().emit(item);
  }

  /** Throws `MISUSE` for an invalid value. */
  progress(value: unknown): Promise<void> {
    const isQueued = this.#unsent !== undefined;
    this.#unsent = progressText(this.contract.name, value);
    if (!isQueued) this.storing = (this.storing ?? DONE).then(() => this.#send());
    return this.storing ?? DONE;
  }

  #writer(): AttemptWriter {
    this.writer ??= new AttemptWriter(this.clock, this.contract, this.job, this.message, () => this.hasEnded);
    return this.writer;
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
