import { JobExchange } from '@trunkline/kafka-protocol';
import { recordDisconnects } from './disconnects.js';
import { type WorkerEnvironment, disturbWorkers, isolate } from './worker-faults.js';
import type { SimHost } from '../system/host.js';
import { findViolations } from './checks.js';
import { QueueMonitor } from './queue-monitor.js';
import { StoreLedger } from './ledger.js';
import { StoreSender } from './sender.js';
import { SetLedger } from './set-ledger.js';
import { SetSender } from './set-sender.js';
import { SetWorker } from './set-worker.js';
import { StoreWorker } from './worker.js';

const LOOKUP_MS_MAX = 30_000;

/**
 * Two queues and a schedule on the brokers' job store, whose workers are killed, frozen, cut off and replaced, and a
 * queue of sets with checkpoints and output.
 */
export class StoreWorkload {
  readonly sender: StoreSender;
  readonly setSender: SetSender;
  readonly monitor: QueueMonitor;
  readonly #ledger = new StoreLedger();
  readonly #setLedger = new SetLedger();
  readonly #setWorker: SetWorker;
  #workers: StoreWorker[] = [];
  #recoveryStartMs = Infinity;

  constructor(private readonly env: WorkerEnvironment) {
    this.monitor = new QueueMonitor(env.sim, env.nodes);
    this.sender = new StoreSender(env.host('sender'), this.#ledger);
    this.setSender = new SetSender(env.host('sender'), this.#setLedger);
    this.#setWorker = new SetWorker(env.host('worker'), this.#setLedger);
    this.#addWorker();
    this.#addWorker();
  }

  get hosts(): readonly SimHost[] {
    return [this.sender, this.setSender, this.#setWorker, ...this.#workers].map(({ host }) => host);
  }

  get acknowledgedCount(): number {
    return this.#ledger.jobs.filter(({ acceptedMs }) => acceptedMs < Infinity).length;
  }

  /** Describes every process that has not started or is not healthy. */
  healthProblems(): string[] {
    return [this.sender, ...this.#workers].flatMap((process) => process.healthProblems());
  }

  disturbWorkers(): void {
    disturbWorkers(this.env, this.#workers, () => this.#addWorker());
  }

  beginRecovery(): void {
    this.#ledger.isRecovering = true;
    this.#setLedger.isRecovering = true;
    this.#recoveryStartMs = this.env.sim.nowMs;
  }

  frozenWorkers(): string[] {
    return this.#workers.filter(({ isFrozen }) => isFrozen).map(({ host }) => `${host.name} is frozen`);
  }

  /** Describes the work in the processes, and starts a worker if none is left. */
  pendingWork(): string[] {
    if (this.#workers.every(({ isLeaving }) => isLeaving)) this.#addWorker();
    const { runs, ticks } = this.#ledger;
    return [
      ...(this.sender.inFlight > 0 ? [`the sender has ${this.sender.inFlight} calls in flight`] : []),
      ...(this.setSender.inFlight + this.#setWorker.running > 0 ? ['a set is still being sent, watched or run'] : []),
      ...runs.filter(({ returnedMs }) => returnedMs === Infinity).map(({ value }) => `job ${value} is running`),
      ...(ticks.some(({ startMs }) => startMs > this.#recoveryStartMs) ? [] : ['the schedule has not run again']),
      ...this.healthProblems(),
    ];
  }

  /** Ends the remaining delays of tracked jobs, and describes the jobs that the store counts as unfinished. */
  async backlog(): Promise<string[]> {
    const unfinished = this.monitor.unfinishedJobs();
    if (unfinished.length > 0) await this.env.sim.settle('runNow', this.sender.runDelayedJobs(), LOOKUP_MS_MAX);
    return [...unfinished, ...this.pendingWork()];
  }

  async check(): Promise<void> {
    const { sim, nodes } = this.env;
    await sim.settle('the job lookups', this.sender.observeAll(), LOOKUP_MS_MAX);
    await sim.settle('the checks of the sets', this.setSender.check(), LOOKUP_MS_MAX);
    const earliest = (wallMs: number): number => Math.min(...nodes.map((node) => node.timeOf(wallMs)));
    this.#ledger.violations.push(...findViolations(this.#ledger, earliest));
  }

  /** Also removes the workers that have exited. */
  takeViolations(): string[] {
    const found = [this.sender, ...this.#workers, this.#ledger, this.#setLedger].flatMap(({ violations }) =>
      violations.splice(0),
    );
    for (const worker of this.#workers) if (worker.hasLeft && worker.host.alive) worker.crash(true);
    this.#workers = this.#workers.filter(({ host }) => host.alive);
    return found;
  }

  #addWorker(): void {
    const host = this.env.host('worker');
    recordDisconnects(host, this.env.nodes, this.#ledger.blindPeriods, JobExchange.key);
    const cutOff = (durationMs: number): void => isolate(host, this.env, durationMs);
    this.#workers.push(new StoreWorker(host, this.#ledger, (message) => this.monitor.jobStarted(message), cutOff));
  }
}
