import type { RunningJob } from '../../../core/messages/message.js';
import { needsJobStore } from '../../../core/contracts/job-kinds.js';
import type { AttemptWriter, WrittenJob } from '../../tracked/attempt-writer.js';
import type { InvalidValues } from '../../tracked/invalid-values.js';
import type { StateWriter } from './state-writer.js';
import type { JobProgress } from '../../tracked/job-types.js';

export interface StartedJob {
  readonly id: string;
  readonly enqueuedAtMs: number;
  /** How often it has started. */
  readonly attempt: number;
}

/** Stores output and checkpoints, which the state log cannot hold. */
export interface AttemptOutputs {
  open(job: StartedJob): Promise<WrittenJob>;
}

/** One attempt at a tracked job. */
export class JobAttempt implements RunningJob {
  result: unknown;
  checkpoint: unknown;
  /** Undefined if the queue cannot be migrated to the job store, as on Apache Kafka. */
  output: AttemptWriter | undefined;
  /** Set when its handler has returned. */
  hasEnded = false;

  constructor(
    private readonly writer: StateWriter,
    readonly id: string,
    readonly enqueueId: string,
    readonly owner: string,
    private readonly invalid: InvalidValues,
  ) {}

  get hasAdvanced(): boolean {
    return this.output?.hasAdvanced === true;
  }

  saveCheckpoint(checkpoint: unknown): Promise<void> {
    return this.output?.saveCheckpoint(checkpoint) ?? this.#unavailable('message.saveCheckpoint');
  }

  emit(item: unknown): Promise<void> {
    return this.output?.emit(item) ?? this.#unavailable('message.emit');
  }

  /** Resolves when its output and checkpoints are stored, or rejects with the first failure. */
  end(): Promise<void> | undefined {
    this.hasEnded = true;
    return this.output?.stored();
  }

  #unavailable(feature: string): Promise<never> {
    return Promise.reject(needsJobStore(this.writer.queue, feature));
  }

  async progress(value: unknown): Promise<void> {
    const text = this.invalid.progressText(this.writer.queue, value);
    if (text === undefined) return;
    // A copy, because the operation is serialized later.
    const progress = JSON.parse(text) as JobProgress;
    try {
      await this.writer.writeProgress(['progress', this.id, this.enqueueId, this.owner, progress]);
    } catch {
      // Progress is not worth failing the job for. A lasting outage is reported when the attempt ends.
    }
  }
}
