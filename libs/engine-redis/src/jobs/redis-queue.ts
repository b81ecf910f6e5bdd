import {
  type JobRecord,
  type JobReport,
  type JobWorker,
  type JobWorkerOptions,
  type QueueStats,
  type StoredAdmin,
  type StoredJob,
  type StoredKeys,
  type EngineQueue,
  TrunklineError,
  locateJob,
  mergeJobPages,
  partitionQuery,
  positionedJob,
  sumJobCounts,
  unlessAborted,
} from '@trunkline/bus/engine';
import {
  type FinishedJobChange,
  JOB_STATES,
  type JobChange,
  type JobCleaning,
  type JobPurge,
  type JobQuery,
  type JobSighting,
  type JobUpdates,
} from '@trunkline/job-store';
import { partitionOfKey } from '../partitioning.js';
import { integerOf, scopeArguments, sightingArguments } from './arguments.js';
import type { JobPartition } from './job-partition.js';
import { JobWaits } from './job-waits.js';
import { countJobs, listJobs } from './listing.js';
import { QueueMonitor } from './queue-monitor.js';
import { readRecord } from '../delivery.js';
import { readJob, readList, readOptional, readReport } from './replies.js';
import { RedisSets } from './sets.js';
import { partitionStats, totalStats } from './stats.js';
import { RedisTenants } from './tenants.js';
import { UpdateWaits } from './update-waits.js';
import { RedisJobWorker } from './worker.js';
import type { QueuePartitions } from './queue-partitions.js';

interface PartitionWaits {
  readonly ends: JobWaits<StoredJob>;
  readonly changes: JobWaits<JobReport>;
}

/** A queue of the store, with the workers and waits that this process has for it. */
export class RedisQueue implements EngineQueue {
  readonly tenants: RedisTenants;
  readonly sets: RedisSets;
  readonly keys: StoredKeys = {
    partitionCount: () => this.partitions.all.length,
    partitionOf: (key) => partitionOfKey(key, this.partitions.all.length),
    times: async (partition, keys) => {
      const reader = await this.partitions.all[partition]!.request('key_times', keys);
      return readList(reader, () => {
        reader.count();
        return { anyMs: reader.integer(), normalMs: reader.integer() };
      });
    },
  };
  readonly admin: StoredAdmin = {
    change: async (id, change, { ifFailedAt } = {}) => {
      const at = ifFailedAt === undefined ? undefined : locateJob(ifFailedAt);
      const partition = at === undefined ? await this.#partitionOf(id) : this.partitions.all[at.partition];
      return partition !== undefined && (await this.#change(partition, id, change, at?.offset));
    },
    counts: async (scope) => sumJobCounts(await Promise.all(this.partitions.all.map((each) => countJobs(each, scope)))),
  };
  readonly #workers = new Set<RedisJobWorker>();
  readonly #monitor: QueueMonitor;
  readonly #waits: PartitionWaits[] = [];
  readonly #updates: UpdateWaits;

  constructor(
    readonly partitions: QueuePartitions,
    private readonly isStoreClosed: () => boolean,
  ) {
    this.#monitor = new QueueMonitor(partitions);
    this.#updates = new UpdateWaits(partitions.context, partitions.first);
    this.tenants = new RedisTenants(partitions.first);
    this.sets = new RedisSets(partitions);
  }

  async join(options: JobWorkerOptions): Promise<JobWorker> {
    // The connections outlast the store, so a late worker could register, but would not leave.
    if (this.isStoreClosed()) throw new TrunklineError('CLOSED', 'the engine is closed');
    const { context, channel, config } = this.partitions;
    context.channels.windows.storeOptions(channel, config).catch(() => {}); // If this fails, the next trim stores them.
    const worker = new RedisJobWorker(this.partitions, this.#monitor, options, () => this.#workers.delete(worker));
    this.#workers.add(worker);
    try {
      await unlessAborted(options.signal, () => worker.start());
    } catch (reason) {
      await worker.close();
      throw reason;
    }
    return worker;
  }

  async lookup(id: string, { withRecord = false } = {}): Promise<StoredJob | undefined> {
    return positionedLatest(await this.#lookupAll(id, withRecord));
  }

  async finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    const waits = this.#allWaits;
    if (waits.length === 1) return await waits[0]!.ends.wait(id, [], signal);
    return positionedLatest(await Promise.all(waits.map(({ ends }) => ends.wait(id, [], signal))));
  }

  async watch(id: string, seen: JobSighting | undefined, signal: AbortSignal): Promise<JobReport | undefined> {
    const waits = this.#allWaits;
    if (waits.length === 1) return await waits[0]!.changes.wait(id, sightingArguments(seen), signal);
    // Unlike a lookup, these waits outlast an outage.
    const reports = await Promise.all(
      waits.map(({ changes }) => changes.wait(id, sightingArguments(undefined), signal)),
    );
    const jobs = reports.map((report) => report?.job);
    const partition = jobs.indexOf(latestOf(jobs));
    const at = seen && locateJob(seen.offset);
    const own = at?.partition === partition ? { ...seen!, offset: at.offset } : undefined;
    const report = await waits[partition]!.changes.wait(id, sightingArguments(own), signal);
    return report && { ...report, job: positionedJob(report.job, partition) };
  }

  updates(after: string | undefined, signal: AbortSignal): Promise<JobUpdates> {
    return this.#updates.wait(after, signal);
  }

  async list(query: JobQuery): ReturnType<EngineQueue['list']> {
    const pages = this.partitions.all.map(async (partition, index, { length }) => {
      const own = partitionQuery(query, index, length);
      return own && (await listJobs(partition, own));
    });
    return mergeJobPages(query, await Promise.all(pages));
  }

  async record(position: number): Promise<JobRecord | undefined> {
    const { all, channel } = this.partitions;
    const { partition, offset } = locateJob(position);
    return await all[partition]?.records.call([integerOf(offset + 1)], (reader) =>
      readOptional(reader, () => readRecord(reader, channel, partition)),
    );
  }

  detectCrashes(): Promise<void> {
    return this.#monitor.detectCrashes();
  }

  async stats(): Promise<QueueStats> {
    const all = await Promise.all(this.partitions.all.map(partitionStats));
    const { counts, oldestWaitingMs, workers } = totalStats(all);
    const { internalWaiting = 0 } = all[0]!;
    return { counts, oldestWaitingMs, workers, ...(internalWaiting > 0 && { internalWaiting }) };
  }

  async time(): Promise<number> {
    return (await partitionStats(this.partitions.all[0]!)).nowMs;
  }

  async change(id: string, change: JobChange): Promise<boolean> {
    return await this.#change(await this.#partitionOf(id), id, change);
  }

  purge(options: JobPurge): Promise<number> {
    return this.#removeFromAll((partition) => purgePartition(partition, options));
  }

  clean(cleaning: JobCleaning): Promise<number> {
    return this.#removeFromAll((partition) => cleanPartition(partition, cleaning));
  }

  /** Does what notifications and failed requests may have left undone. */
  check({ isPeriodic = false } = {}): void {
    if (isPeriodic) this.#monitor.check();
    else this.#monitor.poll();
    this.#updates.checkAll();
    for (const { ends, changes } of this.#waits) for (const waits of [ends, changes]) waits.checkAll();
    for (const worker of this.#workers) worker.endOrphanedLeases().catch(() => {}); // The next check repeats it.
  }

  suspectLoss(): void {
    for (const worker of this.#workers) worker.suspectLoss();
  }

  /** Writes the retention again, which Redis may have lost. */
  restore(): void {
    for (const worker of this.#workers) worker.configure().catch(() => {}); // The next reconnect repeats it.
  }

  async close(): Promise<void> {
    this.#updates.close();
    for (const { ends, changes } of this.#allWaits) for (const waits of [ends, changes]) waits.close();
    await Promise.all([...this.#workers].map((worker) => worker.close()));
  }

  get #allWaits(): readonly PartitionWaits[] {
    const { all, context } = this.partitions;
    while (this.#waits.length < all.length) {
      const partition = all[this.#waits.length]!;
      const ends = new JobWaits(context, partition, 'await', readJob);
      this.#waits.push({ ends, changes: new JobWaits(context, partition, 'watch', readReport) });
    }
    return this.#waits;
  }

  async #partitionOf(id: string): Promise<JobPartition> {
    const { all } = this.partitions;
    const jobs = all.length > 1 ? await this.#lookupAll(id, false) : [undefined];
    return all[jobs.indexOf(latestOf(jobs))]!;
  }

  async #change(
    partition: JobPartition,
    id: string,
    change: JobChange | FinishedJobChange,
    ifFailedAt?: number,
  ): Promise<boolean> {
    const failedSeq = ifFailedAt === undefined ? 0 : integerOf(ifFailedAt + 1);
    const isChanged = await partition.changes.call([id, change, failedSeq], (reader) => reader.integer() === 1);
    if (isChanged) this.partitions.freed(partition, 1);
    return isChanged;
  }

  /** A sender that does not know the store may have written a tracked job to any partition. */
  #lookupAll(id: string, withRecord: boolean): Promise<(StoredJob | undefined)[]> {
    const { all, channel } = this.partitions;
    const found = all.map(({ lookups }, at) =>
      lookups.call([id, Number(withRecord)], (reader) => readOptional(reader, () => readJob(reader, channel, at))),
    );
    return Promise.all(found);
  }

  /** Resolves with the total of the counts, once the space of the removed jobs is free. */
  async #removeFromAll(remove: (partition: JobPartition) => Promise<number>): Promise<number> {
    const { all, context, config } = this.partitions;
    let total = 0;
    await Promise.all(
      all.map(async (partition) => {
        const count = await remove(partition);
        total += count;
        await context.trimmer.trim(partition.keys, config);
      }),
    );
    return total;
  }
}

/** Takes the job of each partition. */
function positionedLatest(jobs: readonly (StoredJob | undefined)[]): StoredJob | undefined {
  const job = latestOf(jobs);
  return job && positionedJob(job, jobs.indexOf(job));
}

function purgePartition(partition: JobPartition, purge: JobPurge): Promise<number> {
  const states = Uint8Array.from(purge.states, (state) => JOB_STATES.indexOf(state) + 1);
  return partition.removeInSteps('purge', [states, purge.tenant ?? 0]);
}

function cleanPartition(partition: JobPartition, { state, olderThanMs, ...scope }: JobCleaning): Promise<number> {
  return partition.removeInSteps('clean', [
    JOB_STATES.indexOf(state) + 1,
    integerOf(olderThanMs),
    ...scopeArguments(scope),
  ]);
}

/** Of the jobs that have one id in different partitions, the first unfinished one, or else the last to finish. */
function latestOf(jobs: readonly (StoredJob | undefined)[]): StoredJob | undefined {
  const endOf = (job: StoredJob | undefined): number => (job === undefined ? -1 : job.finishedAtMs || Infinity);
  return jobs.reduce((latest, job) => (endOf(job) > endOf(latest) ? job : latest));
}
