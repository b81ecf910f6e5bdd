import { JOB_LIMITS } from '@trunkline/job-store';
import type { Clock, Timer } from '@trunkline/kernel';
import type { EngineQueue } from '../../../core/port/job-store.js';

const INTERVAL_MS = JOB_LIMITS.watchHoldMs / 6;

/** Renews the store's hold on a watched job while the reader is busy with an event, so a slow reader misses nothing. */
export class WatchKeepAlive {
  #timer: Timer | undefined;
  #isRenewing = false;

  constructor(
    private readonly clock: Clock,
    private readonly stored: EngineQueue,
    private readonly id: string,
    private readonly signal: AbortSignal,
  ) {}

  start(offset: number): void {
    this.#timer = this.clock.after(INTERVAL_MS, () => {
      this.start(offset);
      if (!this.#isRenewing) void this.#renew(offset);
    });
    this.signal.addEventListener('abort', this.stop);
    if (this.signal.aborted) this.stop();
  }

  readonly stop = (): void => {
    this.#timer?.cancel();
    this.signal.removeEventListener('abort', this.stop);
  };

  async #renew(offset: number): Promise<void> {
    this.#isRenewing = true;
    try {
      // Without a state the store responds immediately, and no job has output at this position.
      await this.stored.watch(this.id, { offset, outputs: JOB_LIMITS.outputItemsMax + 1 }, this.signal);
    } catch {
      // The watcher's next request reports a lasting error.
    }
    this.#isRenewing = false;
  }
}
