import { JOB_HEADER, type KeyTimes } from '@trunkline/job-store';
import { type Clock, afterPendingIo, bytesEqual } from '@trunkline/kernel';
import type { StoredKeys } from '../../../core/port/job-store.js';
import type { LeasedJob } from './leased-job.js';

/** How long a job is postponed while its key has an earlier one in another partition. */
const RECHECK_MS = 100;
const RESPONSE_MS = 2_000;
/** For this long after it has seen a split key, a worker starts no job that it could not check. */
const CAUTION_MS = 600_000;

/** The consecutive jobs of one key in a claim. */
interface Run {
  readonly key: Uint8Array;
  readonly partition: number;
  readonly otherPartition: number;
  readonly jobs: LeasedJob[];
}

/**
 * Keeps the order of keys that have jobs in two partitions. A sender's contract decides between partition 0 and that of
 * the key's hash, so a deploy that changes it splits keys. The partition whose next job is older goes first.
 */
export class SplitKeys {
  /** The partitions with an overdue response. They get no further request meanwhile. */
  readonly #overdue = new Set<number>();
  #cautiousUntilMs = -Infinity;

  constructor(
    private readonly clock: Clock,
    private readonly keys: StoredKeys,
  ) {}

  /** Withholds the jobs of a claim that must not start yet. Returns undefined if it needs no request. Never rejects. */
  check(jobs: readonly LeasedJob[]): Promise<void> | undefined {
    const runs = this.keys.partitionCount() > 1 ? this.#runsOf(jobs) : [];
    return runs.length === 0 ? undefined : this.#check(runs);
  }

  async #check(runs: readonly Run[]): Promise<void> {
    const others = await this.#timesOf(runs, 'otherPartition');
    const split = runs.filter((run) => (others.get(run)?.anyMs ?? 0) > 0);
    const nowMs = this.clock.monotonicMs();
    if (split.length > 0) this.#cautiousUntilMs = nowMs + CAUTION_MS;
    if (nowMs < this.#cautiousUntilMs) for (const run of runs) if (!others.has(run)) postpone(run);
    const own = await this.#timesOf(split, 'partition');
    for (const run of split) {
      if (!goesFirst(run, own.get(run), others.get(run)!)) postpone(run);
      // The times say nothing about the later jobs of the run.
      for (const job of run.jobs.slice(1)) job.isWithheld = true;
    }
  }

  #runsOf(jobs: readonly LeasedJob[]): Run[] {
    const runs: Run[] = [];
    for (const job of jobs) {
      const { key, partition } = job;
      // A tenant's jobs are always in partition 0.
      if (key === null || job.delivery.headers.has(JOB_HEADER.tenant)) continue;
      const last = runs.at(-1);
      if (last?.partition === partition && bytesEqual(last.key, key)) last.jobs.push(job);
      else runs.push({ key, partition, otherPartition: partition === 0 ? this.keys.partitionOf(key) : 0, jobs: [job] });
    }
    return runs.filter(({ partition, otherPartition }) => partition !== otherPartition);
  }

  /** Leaves out the runs whose partition does not respond. */
  async #timesOf(runs: readonly Run[], side: 'partition' | 'otherPartition'): Promise<Map<Run, KeyTimes>> {
    const found = new Map<Run, KeyTimes>();
    const reads = Array.from(new Set(runs.map((run) => run[side])), async (partition) => {
      const asked = runs.filter((run) => run[side] === partition);
      const keys = asked.map(({ key }) => key);
      for (const [at, times] of (await this.#read(partition, keys)).entries()) found.set(asked[at]!, times);
    });
    await Promise.all(reads);
    return found;
  }

  /** The worker's claims report an outage, so a failure is only an empty result here. */
  #read(partition: number, keys: readonly Uint8Array[]): Promise<readonly KeyTimes[]> {
    if (this.#overdue.has(partition)) return Promise.resolve([]);
    return new Promise((resolve) => {
      const timer = afterPendingIo(this.clock, RESPONSE_MS, () => {
        this.#overdue.add(partition);
        resolve([]);
      });
      const end = (times: readonly KeyTimes[]): void => {
        timer.cancel();
        this.#overdue.delete(partition);
        resolve(times);
      };
      this.keys.times(partition, keys).then(end, () => end([]));
    });
  }
}

/** Partition 0 loses a tie, because options are added more often than removed. */
function goesFirst({ partition, jobs }: Run, own: KeyTimes | undefined, other: KeyTimes): boolean {
  if (own === undefined) return false;
  const ownMs = jobs[0]!.delivery.headers.has(JOB_HEADER.priority) ? own.anyMs : own.normalMs;
  return ownMs === other.anyMs ? partition !== 0 : ownMs < other.anyMs;
}

function postpone({ jobs }: Run): void {
  for (const job of jobs) job.isWithheld = true;
  jobs[0]!.postponedMs = RECHECK_MS;
}
