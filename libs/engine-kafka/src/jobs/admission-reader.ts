import { type JobClient, JobPartitionClient } from '@trunkline/kafka-client';
import { JOB_LIMITS, type JobAdmission } from '@trunkline/job-store';
import { isPlainTopic } from './store-errors.js';

interface Lookup {
  readonly offsets: number[];
  readonly admissions: Promise<readonly JobAdmission[]>;
}

/**
 * Looks up whether the job store has added the jobs of stored records, when their acknowledgements did not report that.
 * The lookups of one event-loop tick share a request.
 */
export class AdmissionReader {
  /** The lookups that have not started, by `partition topic`. */
  readonly #open = new Map<string, Lookup>();
  readonly #running = new Set<Promise<unknown>>();

  constructor(private readonly client: JobClient) {}

  /** Looks up the admission of one record. Never rejects, because the record is stored and its send must not fail. */
  read(topic: string, partition: number, offset: number): Promise<JobAdmission> {
    const name = `${partition} ${topic}`;
    let lookup = this.#open.get(name);
    if (lookup === undefined || lookup.offsets.length === JOB_LIMITS.batchSizeMax) {
      const offsets: number[] = [];
      const admissions = this.#lookUp(new JobPartitionClient(this.client, topic, partition), name, offsets);
      this.#open.set(name, (lookup = { offsets, admissions }));
      this.#running.add(admissions);
      void admissions.then(() => this.#running.delete(admissions));
    }
    const index = lookup.offsets.push(offset) - 1;
    return lookup.admissions.then((all) => all[index]!);
  }

  /** Resolves when the lookups so far have ended. */
  async flush(): Promise<void> {
    await Promise.all(this.#running);
  }

  async #lookUp(
    client: JobPartitionClient,
    name: string,
    offsets: readonly number[],
  ): Promise<readonly JobAdmission[]> {
    await Promise.resolve();
    this.#open.delete(name);
    try {
      return await client.admissions(offsets);
    } catch (reason) {
      return offsets.map(() => (isPlainTopic(reason) ? 'added' : 'unknown'));
    }
  }
}
