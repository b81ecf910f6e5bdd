import type { PartitionKeys } from '../keys.js';

/** The cursor after a job. */
export interface SeenJob {
  readonly keys: PartitionKeys;
  readonly offset: number;
  readonly timeMs: number;
}

/** The newest job that this process has appended or claimed in each partition. */
export class SeenJobs {
  /** By stream key. */
  readonly #newest = new Map<string, SeenJob>();

  get all(): Iterable<SeenJob> {
    return this.#newest.values();
  }

  add(job: SeenJob): void {
    const newest = this.#newest.get(job.keys.log);
    const isNewer = newest === undefined || (job.timeMs - newest.timeMs || job.offset - newest.offset) > 0;
    if (isNewer) this.#newest.set(job.keys.log, job);
  }

  delete(job: SeenJob): void {
    if (this.#newest.get(job.keys.log) === job) this.#newest.delete(job.keys.log);
  }
}
