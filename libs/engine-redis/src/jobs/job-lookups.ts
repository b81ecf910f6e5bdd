import type { StoredJob } from '@trunkline/bus/engine';
import { type JobPartition, STEP_JOBS } from './job-partition.js';
import { readJob, readOptional } from './replies.js';

interface Lookup {
  readonly id: string;
  readonly withRecord: boolean;
  resolve(job: StoredJob | undefined): void;
  reject(reason: unknown): void;
}

/** Finds a partition's jobs by their ids. Concurrent lookups share a script, because starting one is most of its cost. */
export class JobLookups {
  #unsent: Lookup[] = [];

  constructor(
    private readonly partition: JobPartition,
    private readonly index: number,
  ) {}

  find(id: string, withRecord: boolean): Promise<StoredJob | undefined> {
    return new Promise((resolve, reject) => {
      const count = this.#unsent.push({ id, withRecord, resolve, reject });
      if (count === 1) queueMicrotask(() => void this.#send());
      if (count === STEP_JOBS) void this.#send();
    });
  }

  async #send(): Promise<void> {
    const { partition, index } = this;
    const lookups = this.#unsent;
    this.#unsent = [];
    try {
      while (lookups.length > 0) {
        const args = lookups.flatMap(({ id, withRecord }) => [id, withRecord ? 1 : 0]);
        const reader = await partition.request('lookup', args);
        for (let left = reader.count(); left > 0; left--) {
          const job = readOptional(reader, () => readJob(reader, partition.keys.channel, index));
          lookups.shift()!.resolve(job);
        }
      }
    } catch (reason) {
      for (const lookup of lookups) lookup.reject(reason);
    }
  }
}
