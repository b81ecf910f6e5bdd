import { LeaseFetch } from '@trunkline/protocol';
import { unfinished } from '../../e2e/cluster/job-history.js';
import type { SimHost } from '../system/host.js';
import { storedLogs } from '../transactions/stored-log.js';
import { recordDisconnects } from './disconnects.js';
import { type LeaseEnvironment, isTracked } from './environment.js';
import { DEAD_JOBS, JOBS, JobLedger } from './job-ledger.js';
import { JobSender } from './sender.js';
import { disturbWorkers } from './worker-faults.js';
import { LeasingWorker } from './worker.js';

const LOOKUP_MS_MAX = 30_000;

/** A queue on a cluster, whose workers lease jobs while they are killed, frozen, cut off and replaced. */
export class LeaseWorkload {
  readonly #ledger: JobLedger;
  readonly #sender: JobSender;
  readonly #violations: string[] = [];
  #workers: LeasingWorker[] = [];

  constructor(private readonly env: LeaseEnvironment) {
    this.#ledger = new JobLedger(isTracked(env.sim.seed));
    this.#sender = new JobSender(env.host('sender'), this.#ledger);
    this.#addWorker();
    this.#addWorker();
  }

  get hosts(): readonly SimHost[] {
    return [this.#sender, ...this.#workers].map(({ host }) => host);
  }

  get acknowledgedCount(): number {
    return this.#ledger.history.jobs.filter(({ isAccepted }) => isAccepted).length;
  }

  /** Describes every process that has not started or is not healthy. */
  healthProblems(): string[] {
    return [this.#sender, ...this.#workers].flatMap((process) => process.healthProblems());
  }

  enqueue(): void {
    this.#sender.act();
  }

  /** Starts, stops or disturbs a worker. */
  act(): void {
    disturbWorkers(this.env, this.#workers, () => this.#addWorker());
  }

  beginRecovery(): void {
    this.#ledger.isRecovering = true;
  }

  frozenWorkers(): string[] {
    return this.#workers.filter(({ isFrozen }) => isFrozen).map(({ host }) => `${host.name} is frozen`);
  }

  /** Describes the unfinished work, and starts a worker if none is left. */
  pendingWork(): string[] {
    if (this.#workers.every(({ isLeaving }) => isLeaving)) this.#addWorker();
    const { history, runs } = this.#ledger;
    const pending = [
      ...(this.#sender.inFlight > 0 ? [`${this.#sender.inFlight} jobs are being enqueued`] : []),
      ...runs.filter(({ endMs }) => endMs === Infinity).map(({ value }) => `job ${value} is running`),
      ...this.healthProblems(),
    ];
    if (pending.length > 0) return pending;
    const stored = (topic: string): number[] => {
      const image = this.env.nodes.find(({ broker }) => broker)?.broker?.components.metadata.image;
      const logs = image?.topics.byName(topic)?.partitions.map(({ index }) => storedLogs(this.env.nodes, topic, index));
      return (logs ?? []).flatMap(([log]) => log!.records.map(({ value }) => Number(value)));
    };
    history.deadLettered.splice(0, Infinity, ...stored(DEAD_JOBS));
    // An untracked job counts as accepted once it is stored, even if its sender got an error.
    if (!this.#ledger.isTracked) for (const value of stored(JOBS.name)) history.jobs[value]!.isAccepted = true;
    return unfinished(history).map(({ value }) => `job ${value} is not finished`);
  }

  /** Describes what the engine still counts as unfinished: the queue's lag, and the states of tracked jobs. */
  async engineBacklog(): Promise<string[]> {
    const { sim } = this.env;
    const bus = this.#workers.find((worker) => worker.bus !== undefined)?.bus;
    const lag = bus && (await sim.settle('the lag lookup', bus.metrics().handlers[0]!.lag(), LOOKUP_MS_MAX));
    if (lag !== 0) return [`the lag of the queue is ${lag ?? 'unknown'}`];
    if (!this.#ledger.isTracked) return [];
    const wrong = await sim.settle('the job lookups', this.#sender.wrongStates(), LOOKUP_MS_MAX);
    if (wrong.length === 0) sim.recordFault('tracked queue checked', JOBS.name);
    return wrong;
  }

  check(): void {
    this.#violations.push(...this.#ledger.leaseViolations(), ...this.#ledger.jobViolations());
  }

  /** Also removes the workers that have exited. */
  takeViolations(): string[] {
    const found = [this.#sender, ...this.#workers].flatMap(({ violations }) => violations.splice(0));
    for (const worker of this.#workers) if (worker.hasLeft && worker.host.alive) worker.crash(true);
    this.#workers = this.#workers.filter(({ host }) => host.alive);
    return [...found, ...this.#violations.splice(0)];
  }

  end(): void {
    for (const host of this.hosts) if (host.alive) host.crash(true);
  }

  #addWorker(): void {
    const host = this.env.host('worker');
    recordDisconnects(host, this.env.nodes, this.#ledger.blindPeriods, LeaseFetch.key);
    this.#workers.push(new LeasingWorker(host, this.#ledger));
  }
}
