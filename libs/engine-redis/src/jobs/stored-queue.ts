import type { JobRecord, JobWorker, JobWorkerOptions, QueueStats, StoredJob, StoredQueue } from '@trunkline/bus/engine';
import type { JobChange, JobQuery } from '@trunkline/jobs';
import { integerOf } from './arguments.js';
import { FinishWaits } from './finish-waits.js';
import type { JobPartition } from './job-partition.js';
import { listJobs } from './listing.js';
import { QueueMonitor } from './queue-monitor.js';
import type { QueuePartitions } from './queue-partitions.js';
import { readJob, readOptional, readRecord } from './replies.js';
import { CHANGE, LOOKUP, PURGE, RECORD } from './scripts.js';
import { partitionStats, totalStats } from './stats.js';
import { RedisJobWorker } from './worker.js';

/** A queue of the store, with the workers and waits that this process has for it. */
export class RedisStoredQueue implements StoredQueue {
  readonly #workers = new Set<RedisJobWorker>();
  readonly #monitor: QueueMonitor;
  readonly #waits: FinishWaits[] = [];

  constructor(readonly partitions: QueuePartitions) {
    this.#monitor = new QueueMonitor(partitions);
  }

  async join(options: JobWorkerOptions): Promise<JobWorker> {
    const worker = new RedisJobWorker(this.partitions, this.#monitor, options, () => this.#workers.delete(worker));
    this.#workers.add(worker);
    try {
      await worker.start();
    } catch (reason) {
      await worker.close();
      throw reason;
    }
    return worker;
  }

  async lookup(id: string, { withRecord = false } = {}): Promise<StoredJob | undefined> {
    return latestOf(await this.#lookupAll(id, withRecord));
  }

  async finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    const waits = this.#allWaits;
    if (waits.length === 1) return await waits[0]!.finished(id, signal);
    return latestOf(await Promise.all(waits.map((each) => each.finished(id, signal))));
  }

  list(query: JobQuery): ReturnType<StoredQueue['list']> {
    return listJobs(this.partitions.first, query);
  }

  async record(offset: number): Promise<JobRecord | undefined> {
    const { first, channel } = this.partitions;
    const reader = await first.request(RECORD, [integerOf(offset + 1)]);
    return readOptional(reader, () => readRecord(reader, channel, 0));
  }

  async stats(): Promise<QueueStats> {
    const { counts, oldestWaitingMs, workers } = totalStats(await Promise.all(this.partitions.all.map(partitionStats)));
    return { counts, oldestWaitingMs, workers };
  }

  async change(id: string, change: JobChange): Promise<boolean> {
    const { all } = this.partitions;
    const jobs = all.length > 1 ? await this.#lookupAll(id, false) : [undefined];
    const partition = all[jobs.indexOf(latestOf(jobs))]!;
    const isChanged = (await partition.requestDurably(CHANGE, [id, change])).integer() === 1;
    if (isChanged) this.partitions.freed(partition, 1);
    return isChanged;
  }

  async purge({ includesDelayed }: { readonly includesDelayed: boolean }): Promise<number> {
    const counts = await Promise.all(this.partitions.all.map((partition) => this.#purge(partition, includesDelayed)));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Does what notifications and failed requests may have left undone. */
  check(): void {
    this.#monitor.poll();
    for (const waits of this.#waits) waits.checkAll();
    for (const worker of this.#workers) worker.undoLostClaim().catch(() => {}); // The next check repeats it.
  }

  /** Writes the retention again, which Redis may have lost. */
  restore(): void {
    for (const worker of this.#workers) worker.configure().catch(() => {}); // The next reconnect repeats it.
  }

  async close(): Promise<void> {
    for (const waits of this.#allWaits) waits.close();
    await Promise.all([...this.#workers].map((worker) => worker.close()));
  }

  get #allWaits(): readonly FinishWaits[] {
    const { all, context } = this.partitions;
    while (this.#waits.length < all.length) this.#waits.push(new FinishWaits(context, all[this.#waits.length]!));
    return this.#waits;
  }

  /** A sender that does not know the store may have written a tracked job to any partition. */
  #lookupAll(id: string, withRecord: boolean): Promise<(StoredJob | undefined)[]> {
    const { all, channel } = this.partitions;
    return Promise.all(
      all.map(async (partition, index) => {
        const reader = await partition.request(LOOKUP, [id, withRecord ? 1 : 0]);
        return readOptional(reader, () => readJob(reader, channel, index));
      }),
    );
  }

  async #purge(partition: JobPartition, includesDelayed: boolean): Promise<number> {
    let count = 0;
    for (let [from, last] = [1, 0]; from > 0;) {
      const reader = await partition.requestDurably(PURGE, [includesDelayed ? 1 : 0, from, last]);
      reader.count();
      count += reader.integer();
      [from, last] = [reader.integer(), reader.integer()];
    }
    await this.partitions.context.trimmer.trim(partition.keys, this.partitions.config);
    return count;
  }
}

/** Of the jobs that have one id in different partitions, the first unfinished one, or else the last to finish. */
function latestOf(jobs: readonly (StoredJob | undefined)[]): StoredJob | undefined {
  const endOf = (job: StoredJob | undefined): number => (job === undefined ? -1 : job.finishedAtMs || Infinity);
  return jobs.reduce((latest, job) => (endOf(job) > endOf(latest) ? job : latest));
}
