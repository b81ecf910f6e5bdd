import { type Bus, json, topic } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { until } from '@trunkline/test-support';
import { type Job, type JobAnomaly, JobHistory, findJobAnomalies, repeatedJobs, unfinished } from './job-history.js';
import {
  MAX_ATTEMPTS,
  type StoreName,
  TrackedJobs,
  UntrackedJobs,
  alwaysFails,
  createBus,
  createEngine,
  isTracked,
  keyOf,
  resultOf,
} from './job-queues.js';
import { JobWorkers, type WorkerFault } from './job-workers.js';
import { type LeaseAnomaly, findLeaseAnomalies } from './lease-history.js';
import { sleep } from './nemesis.js';

const EVERY_MS = 25;
const MAX_PENDING_JOBS = 500;
const DRAIN_TIMEOUT_MS = 20_000;
/** A busy machine needs minutes for the backlog, so this limits the time without a finished job. */
const STALL_TIMEOUT_MS = 60_000;

/** A tracked job whose state or result contradicts what its handler did, or a worker that exited by itself. */
interface StateAnomaly {
  readonly kind: 'wrong-state' | 'worker-exited';
  readonly text: string;
}

/** The result of a queue workload. */
export interface JobsResult {
  readonly anomalies: readonly (JobAnomaly | LeaseAnomaly | StateAnomaly)[];
  readonly accepted: number;
  readonly repeatedJobs: number;
  readonly deadLettered: number;
  readonly useLeases: boolean;
  readonly injected: ReadonlyMap<WorkerFault, number>;
}

/** A workload on a tracked and an untracked queue. It enqueues jobs and reads dead letters; processes run the jobs. */
export class RecordedJobs {
  readonly history = new JobHistory(MAX_ATTEMPTS);
  readonly workers: JobWorkers;
  readonly #engine: BusEngine;
  readonly #bus: Bus;
  #waiting = 0;
  #isStopped = false;
  #enqueuing: Promise<void> = Promise.resolve();

  private constructor(address: string, store: StoreName) {
    this.workers = new JobWorkers(address, store, this.history);
    this.#engine = createEngine(address, store);
    this.#bus = createBus('producer', this.#engine);
    this.#bus.declare([UntrackedJobs, TrackedJobs]);
    for (const { name } of [UntrackedJobs, TrackedJobs]) {
      const deadLetters = topic(`${name}.workers.dead`, json<number>(), { partitions: 1 });
      this.#bus.subscribe(deadLetters, (value) => void this.history.deadLettered.push(value));
    }
  }

  /** `address` is a Redis URL or a list of brokers. */
  static async start(address: string, store: StoreName): Promise<RecordedJobs> {
    const jobs = new RecordedJobs(address, store);
    try {
      await jobs.workers.start();
      await jobs.#bus.start();
      if (store === 'server') await jobs.#requireJobStore();
    } catch (reason) {
      await Promise.all([jobs.workers.close(), jobs.#bus.close()]);
      throw reason;
    }
    jobs.#enqueuing = jobs.#enqueueLoop();
    return jobs;
  }

  /** Call it after the last fault. Stops enqueuing, waits for the workers and checks the history. */
  async check(): Promise<JobsResult> {
    const { history, workers } = this;
    await this.#stopEnqueuing();
    await this.#waitForJobs().catch(() => {}); // The checks report what is left.
    const { useLeases, injected, crashes } = workers;
    // The next owner of a partition repeats whatever was finished after the last commit.
    const leaseAnomalies = findLeaseAnomalies(workers.collect()).filter(
      ({ kind }) => useLeases || kind !== 'revived-job',
    );
    return {
      anomalies: [
        ...crashes.map((text) => ({ kind: 'worker-exited', text }) as const),
        ...findJobAnomalies(history),
        ...leaseAnomalies,
        ...(await this.#wrongStates()),
      ],
      accepted: history.jobs.filter(({ isAccepted }) => isAccepted).length,
      repeatedJobs: repeatedJobs(history),
      deadLettered: new Set(history.deadLettered).size,
      useLeases,
      injected,
    };
  }

  async close(): Promise<void> {
    await this.#stopEnqueuing();
    await Promise.all([this.workers.close(), this.#bus.drain(DRAIN_TIMEOUT_MS)]);
  }

  /** A bus falls back to the log-based store, on which a run would pass without testing the job store. */
  async #requireJobStore(): Promise<void> {
    for (const { name } of [UntrackedJobs, TrackedJobs]) {
      if ((await this.#engine.capabilities.jobs?.find(name)) === undefined)
        throw new Error(`${name} is not a queue of the job store`);
    }
  }

  async #waitForJobs(): Promise<void> {
    const countLeft = (): number => {
      this.workers.collect();
      return unfinished(this.history).length;
    };
    for (let left = countLeft(); left > 0; left = countLeft()) {
      const before = left;
      await until('another job is done', () => countLeft() < before, STALL_TIMEOUT_MS);
    }
    await until('all states are final', async () => (await this.#wrongStates()).length === 0, STALL_TIMEOUT_MS);
  }

  async #stopEnqueuing(): Promise<void> {
    this.#isStopped = true;
    await this.#enqueuing;
  }

  async #enqueueLoop(): Promise<void> {
    const pending: Promise<void>[] = [];
    while (!this.#isStopped) {
      if (this.#waiting < MAX_PENDING_JOBS) pending.push(this.#enqueueOne());
      await sleep(EVERY_MS);
    }
    await Promise.all(pending);
  }

  async #enqueueOne(): Promise<void> {
    const value = this.history.jobs.length;
    const job: Job = { value, alwaysFails: alwaysFails(value), isAccepted: false };
    this.history.jobs.push(job);
    this.#waiting += 1;
    try {
      if (isTracked(value)) await this.#bus.enqueue(TrackedJobs, value, { key: keyOf(value), id: String(value) });
      else await this.#bus.enqueue(UntrackedJobs, value, { key: keyOf(value) });
      job.isAccepted = true;
    } catch {
      // The job may or may not have been stored.
    } finally {
      this.#waiting -= 1;
    }
  }

  async #wrongStates(): Promise<StateAnomaly[]> {
    const tracked = this.history.jobs.filter(({ value, isAccepted }) => isAccepted && isTracked(value));
    const found = tracked.map(async ({ value }) => {
      const job = this.#bus.job(TrackedJobs, String(value));
      const state = (await job.status())?.state;
      const actual = state === 'completed' ? `completed with ${await job.result()}` : (state ?? 'unknown');
      const expected = alwaysFails(value) ? 'failed' : `completed with ${resultOf(value)}`;
      return actual === expected ? [] : [{ kind: 'wrong-state', text: `job ${value} is ${actual}` } as const];
    });
    return (await Promise.all(found)).flat();
  }
}

/** A short summary of a workload's faults and results. */
export function summarizeJobs({ accepted, repeatedJobs: repeated, deadLettered, injected }: JobsResult): string {
  const faults = [...injected].map(([fault, count]) => `${fault} ${count}`).join(', ') || 'none';
  return `${accepted} jobs accepted, ${repeated} repeated, ${deadLettered} dead-lettered; worker faults: ${faults}`;
}
