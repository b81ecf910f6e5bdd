import {
  type JobChange,
  type JobQuery,
  type JobRecord,
  type JobReport,
  type JobWorker,
  type JobWorkerOptions,
  type QueueStats,
  type StoredAdmin,
  type StoredJob,
  type StoredKeys,
  type StoredPage,
  type EngineQueue,
  type StoredSets,
  type StoredTenants,
  locateJob,
  mergeJobPages,
  partitionQuery,
  positionedJob,
  sumJobCounts,
  unlessAborted,
} from '@trunkline/bus/engine';
import {
  type JobClient,
  JobPartitionClient,
  JobSetClient,
  JobTenantClient,
  partitionOfKey,
} from '@trunkline/kafka-client';
import {
  type JobCleaning,
  type JobPurge,
  type JobSighting,
  type JobUpdates,
  JOB_LIMITS,
  type JobUpdate,
} from '@trunkline/job-store';
import type { Random } from '@trunkline/kernel';
import { KafkaWorker } from './kafka-worker.js';
import { isPlainTopic, rethrow } from './store-errors.js';

/** Joins the cursors of several partitions. A broker's cursor never contains a space. */
const CURSOR_SEPARATOR = ' ';

/** A queue of the broker's job store. Requests go to partition 0 first, because the bus sends jobs only to that one. */
export class KafkaQueue implements EngineQueue {
  readonly tenants: StoredTenants;
  readonly sets: StoredSets;
  readonly keys: StoredKeys = {
    partitionCount: () => this.#knownPartitions(),
    partitionOf: (key) => partitionOfKey(key, this.#knownPartitions()),
    times: (partition, keys) =>
      new JobPartitionClient(this.client, this.topic, partition).keyTimes(keys).catch(rethrow),
  };
  readonly admin: StoredAdmin = {
    change: async (id, change, { ifFailedAt } = {}) => {
      const at = ifFailedAt === undefined ? undefined : locateJob(ifFailedAt);
      if (change === 'retry' && at?.partition === 0) return await this.#first.retryFailed(id, at.offset).catch(rethrow);
      const apply = async (client: JobPartitionClient): Promise<boolean | undefined> =>
        at === undefined || at.partition === client.partition
          ? await client.changeFinished(id, change, at?.offset)
          : undefined;
      return (await this.#find(apply).catch(rethrow)) === true;
    },
    counts: async (scope) => sumJobCounts(await this.#onAll((partition) => partition.counts(scope))),
  };
  readonly #first: JobPartitionClient;

  constructor(
    private readonly client: JobClient,
    private readonly topic: string,
    private readonly workers: Set<KafkaWorker>,
    private readonly defaultLeaseMs: number | undefined,
  ) {
    this.#first = new JobPartitionClient(client, topic, 0);
    const [tenants, sets] = [new JobTenantClient(client, this.#first), new JobSetClient(client, this.#first)];
    this.tenants = {
      get: (name) => tenants.get(name).catch(rethrow),
      list: (query) => tenants.list(query).catch(rethrow),
      change: (name, change) => tenants.change(name, change).catch(rethrow),
      setDefaults: (defaults) => tenants.setDefaults(defaults).catch(rethrow),
      eraseJobs: (name) => tenants.eraseJobs(name).catch(rethrow),
    };
    this.sets = {
      get: (name) => sets.get(name).catch(rethrow),
      list: (query) => sets.list(query).catch(rethrow),
      cancel: (name) => sets.cancel(name).catch(rethrow),
    };
  }

  async join(given: JobWorkerOptions): Promise<JobWorker> {
    const options = { ...given, leaseMs: given.leaseMs ?? this.defaultLeaseMs };
    const worker: KafkaWorker = new KafkaWorker(this.client, this.topic, options, () => this.workers.delete(worker));
    this.workers.add(worker);
    try {
      await unlessAborted(given.signal, () => worker.joined());
      return worker;
    } catch (reason) {
      await worker.close();
      return rethrow(reason);
    }
  }

  onDisowned(listener: () => void): void {
    // Other errors are ignored. If the queue leaves the job store later, the caller's next operation reports that.
    this.#first.watchQueue().catch((reason: unknown) => (isPlainTopic(reason) ? listener() : undefined));
  }

  lookup(id: string, { withRecord = false }: { readonly withRecord?: boolean } = {}): Promise<StoredJob | undefined> {
    return this.#findJob((partition) => partition.lookup(id, withRecord)).catch(rethrow);
  }

  finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    return abortable(
      this.#findJob((partition) => partition.finished(id, signal)),
      signal,
    );
  }

  watch(id: string, seen: JobSighting | undefined, signal: AbortSignal): Promise<JobReport | undefined> {
    const watch = async (client: JobPartitionClient): Promise<JobReport | undefined> => {
      const at = seen && locateJob(seen.offset);
      const own = at?.partition === client.partition ? { ...seen!, offset: at.offset } : undefined;
      const report = await client.watchJob(id, own, signal);
      return report && { ...report, job: positionedJob(report.job, client.partition) };
    };
    return abortable(this.#find(watch), signal);
  }

  updates(after: string | undefined, signal: AbortSignal): Promise<JobUpdates> {
    const { random } = this.client.cluster.ports;
    return abortable(updatesOfAll([this.#first, ...this.#others()], after, random, signal), signal);
  }

  async list(query: JobQuery): Promise<StoredPage> {
    const pages = await this.#onAll((partition) => pageOf(partition, query, this.#knownPartitions()));
    // Partition 0 has applied `skip` as if it were the only partition, but its response has revealed others.
    if (pages.length > 1 && pages[0]?.skipped !== undefined) return await this.list({ ...query, skip: 0 });
    return mergeJobPages(query, pages);
  }

  async record(position: number): Promise<JobRecord | undefined> {
    const { partition, offset } = locateJob(position);
    if (partition > 0 && partition >= this.#knownPartitions()) return undefined;
    return await new JobPartitionClient(this.client, this.topic, partition).record(offset).catch(rethrow);
  }

  async stats(): Promise<QueueStats> {
    const all = await this.#onAll((partition) => partition.stats());
    const counts = sumJobCounts(all.map((stats) => stats.counts));
    const oldestWaitingMs = Math.max(...all.map((stats) => stats.oldestWaitingMs));
    return { ...all[0]!, counts, oldestWaitingMs };
  }

  time(): Promise<number> {
    return this.#first.time().catch(rethrow);
  }

  async change(id: string, change: JobChange): Promise<boolean> {
    return (await this.#find((partition) => partition.change(id, change)).catch(rethrow)) === true;
  }

  purge(options: JobPurge): Promise<number> {
    return this.#sum((partition) => partition.purge(options));
  }

  clean(cleaning: JobCleaning): Promise<number> {
    return this.#sum((partition) => partition.clean(cleaning));
  }

  async #sum(call: (partition: JobPartitionClient) => Promise<number>): Promise<number> {
    return (await this.#onAll(call)).reduce((sum, count) => sum + count, 0);
  }

  #findJob(call: (partition: JobPartitionClient) => Promise<StoredJob | undefined>): Promise<StoredJob | undefined> {
    return this.#find(async (partition) => {
      const job = await call(partition);
      return job && positionedJob(job, partition.partition);
    });
  }

  /** Calls one partition after the other, until one knows the id. */
  async #find<T>(call: (partition: JobPartitionClient) => Promise<T | undefined>): Promise<T | undefined> {
    let found = await call(this.#first);
    if (found === undefined) for (const partition of this.#others()) found ??= await call(partition);
    return found;
  }

  async #onAll<T>(call: (partition: JobPartitionClient) => Promise<T>): Promise<T[]> {
    const first = await call(this.#first).catch(rethrow);
    return [first, ...(await Promise.all(this.#others().map(call)).catch(rethrow))];
  }

  #others(): JobPartitionClient[] {
    const length = Math.max(0, this.#knownPartitions() - 1);
    return Array.from({ length }, (_, at) => new JobPartitionClient(this.client, this.topic, at + 1));
  }

  /**
   * The partition count. A response of the job store may report partitions that were added since the latest metadata.
   */
  #knownPartitions(): number {
    return Math.max(
      this.#first.partitionCount,
      this.client.cluster.image.topics.get(this.topic)?.partitions.length ?? 0,
    );
  }
}

/** Rejects with the signal's reason once it is aborted. */
function abortable<T>(wait: Promise<T>, signal: AbortSignal): Promise<T> {
  return wait.catch((reason: unknown) => {
    signal.throwIfAborted();
    return rethrow(reason);
  });
}

/**
 * Lists one partition's part of a page. Partition 0 always gets a request, because its response has the partition
 * count.
 */
async function pageOf(client: JobPartitionClient, query: JobQuery, count: number): Promise<StoredPage | undefined> {
  const own = partitionQuery(query, client.partition, count);
  return own === undefined ? await client.probe().then(() => undefined) : await client.list(own);
}

/**
 * Reads the updates of all partitions of a queue. The queue's cursor joins the cursors of its partitions, so with one
 * partition the two are equal.
 */
async function updatesOfAll(
  partitions: readonly JobPartitionClient[],
  after: string | undefined,
  random: Random,
  signal: AbortSignal,
): Promise<JobUpdates> {
  if (partitions.length === 1) return await partitions[0]!.updates(after, true, signal);
  // A partition that was added after the cursor was issued gets an invalid cursor, and so reports a gap.
  let cursors = partitions.map((_, at) => after && (after.split(CURSOR_SEPARATOR)[at] ?? ''));
  for (;;) {
    const pages = await Promise.all(partitions.map((partition, at) => partition.updates(cursors[at], false, signal)));
    const merged = merge(pages, cursors, random.below(pages.length));
    if (after === undefined || merged.hasGap || merged.updates.length > 0) return merged;
    cursors = pages.map(({ cursor }) => cursor);
    const others = new AbortController();
    const waiting = AbortSignal.any([signal, others.signal]);
    const waits = partitions.map((partition, at) => partition.updates(cursors[at], true, waiting));
    await Promise.race(waits).finally(() => others.abort());
  }
}

/**
 * Merges as many of the partitions' pages as fit into one. A partition whose page is left out keeps its previous
 * cursor. Merging starts at the index `first`, which must vary so that no partition starves.
 */
function merge(pages: readonly JobUpdates[], previous: readonly (string | undefined)[], first: number): JobUpdates {
  const cursors = [...previous];
  const updates: JobUpdate[] = [];
  let hasGap = false;
  for (let step = 0; step < pages.length; step++) {
    const at = (first + step) % pages.length;
    const page = pages[at]!;
    if (updates.length + page.updates.length > JOB_LIMITS.pageSizeMax) continue;
    updates.push(...page.updates);
    cursors[at] = page.cursor;
    hasGap ||= page.hasGap;
  }
  return { updates, cursor: cursors.join(CURSOR_SEPARATOR), hasGap };
}
