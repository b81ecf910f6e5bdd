import { asError, type Clock, type Logger, type Timer } from '@trunkline/kernel';
import type { ReplicaManager } from './replica-manager.js';

export interface WatermarkCheckpointsOptions {
  readonly replicas: Pick<ReplicaManager, 'writeWatermarks'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Checkpoints the high watermarks and log ends. With them, the next run notices lost records, and serves reads even if
 * too few replicas are in sync.
 */
export class WatermarkCheckpoints {
  #timer: Timer | undefined;
  #isFailing = false;
  #closed = false;
  #lastRequest: Promise<void> = Promise.resolve();
  #isRequestWaiting = false;

  constructor(
    private readonly options: WatermarkCheckpointsOptions,
    private readonly intervalMs: number,
  ) {
    this.#schedule();
  }

  /** Never rejects. Logs only the first of consecutive failures. */
  async write(isShutdown = false): Promise<void> {
    const { replicas, logger } = this.options;
    try {
      await replicas.writeWatermarks(isShutdown);
      this.#isFailing = false;
    } catch (reason) {
      if (!this.#isFailing) logger.warn('could not checkpoint the high watermarks', { why: asError(reason).message });
      this.#isFailing = true;
    }
  }

  /** Has the outcome of a write that starts after this call. Many partitions can request one, so they share it. */
  request(): Promise<void> {
    if (this.#isRequestWaiting) return this.#lastRequest;
    this.#isRequestWaiting = true;
    const write = async (): Promise<void> => {
      this.#isRequestWaiting = false;
      if (!this.#closed) await this.options.replicas.writeWatermarks();
    };
    this.#lastRequest = this.#lastRequest.then(write, write);
    return this.#lastRequest;
  }

  /** Stops the periodic and the requested checkpoints. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#closed) return;
    this.#timer = this.options.clock.after(this.intervalMs, () => void this.write().then(() => this.#schedule()));
  }
}
