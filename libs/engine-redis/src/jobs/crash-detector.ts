import type { Connection } from '../connection/connection.js';
import { withoutSubscriber } from '../connection/subscribers.js';
import type { JobPartition } from './job-partition.js';
import { readList } from './replies.js';

/**
 * Takes over the leases of a partition's crashed workers long before they expire. Redis drops the subscription of a dead
 * process, while one that is blocked or stopped keeps it. The partition stores since when a worker has been absent, so
 * any process can complete a takeover.
 */
export class CrashDetector {
  #isChecking = false;

  constructor(
    private readonly connection: Connection,
    private readonly partition: JobPartition,
    private readonly checkAgainIn: (delayMs: number) => void,
  ) {}

  /** Takes the channels of the other workers. Never rejects. */
  async check(channels: readonly string[]): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const absent = await withoutSubscriber(this.connection, channels);
    // The next poll reports an outage, and checks again.
    await Promise.allSettled(absent.map((channel) => this.#takeOver(channel)));
    this.#isChecking = false;
  }

  async #takeOver(channel: string): Promise<void> {
    let cursor: readonly number[] = [];
    do {
      const reader = await this.partition.request('take_over', [channel, ...cursor]);
      reader.count();
      const graceLeftMs = reader.integer();
      if (graceLeftMs > 0) this.checkAgainIn(graceLeftMs);
      cursor = readList(reader, () => reader.integer());
    } while (cursor.length > 0);
  }
}
