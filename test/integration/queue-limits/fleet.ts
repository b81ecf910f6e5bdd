import { Bus, type BusEngine, type Message, json, queue } from '@trunkline/bus';
import { type Clock, silentLogger, sleep } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import type { Scenario } from './scenario.js';

export interface Environment {
  readonly clock: Clock;
  /** The unit of all times in a scenario. */
  readonly periodMs: number;
  /** The jobs of the largest tenant. */
  readonly backlog: number;
  readonly engine: () => BusEngine;
  readonly pass: (ms: number) => Promise<unknown>;
  /** Present in virtual time, where no delay can be blamed on a busy machine. */
  readonly virtual?: { readonly stepServerClock: (ms: number) => void };
}

/** One run of a handler. */
export interface Run {
  readonly job: number;
  readonly worker: number;
  readonly tenant: string | undefined;
  readonly key: string | null;
  readonly site: string | undefined;
  readonly attempt: number;
  readonly startMs: number;
  endMs: number;
}

const KEYS = 40;
const DEADLINE_PERIODS = 600;

/** The processes of one queue. Their handlers ignore `signal`, and record every run. */
export class Fleet {
  readonly runs: Run[] = [];
  readonly timedStarts: { name: string; atMs: number }[] = [];
  readonly workers: Bus[] = [];
  readonly operator: Bus;
  readonly queue;
  readonly kinds;
  sent = 0;
  isBroken = false;
  /** Jobs without a tenant run until this resolves. */
  gate: Promise<void> = Promise.resolve();
  readonly #buses: Bus[] = [];

  constructor(
    readonly environment: Environment,
    readonly scenario: Scenario,
    name: string,
  ) {
    const jobs = scenario.tracked ? queue(name, json<number>(), { tracked: true }) : queue(name, json<number>());
    this.queue = jobs;
    this.kinds = {
      sync: jobs.jobKind('sync', json<number>()),
      fragile: jobs.jobKind('fragile', json<number>()),
      timed: jobs.jobKind('timed', json<string>()),
      other: jobs.jobKind('other', json<number>()),
    };
    this.operator = this.bus();
  }

  bus(): Bus {
    const { clock, engine } = this.environment;
    const ports = { clock, random: nodeRandom, logger: silentLogger };
    this.#buses.push(new Bus({ service: 'shop', engine: engine(), announcements: false, ...ports }));
    return this.#buses.at(-1)!;
  }

  /** Resolves with its number. */
  async addWorker(): Promise<number> {
    const bus = this.bus();
    const worker = this.workers.push(bus) - 1;
    const { options } = this.scenario;
    bus.work(this.kinds.sync, (job, message) => this.#run(worker, job, message), options);
    bus.work(this.kinds.fragile, () => (this.isBroken ? Promise.reject(new Error('down')) : undefined), options);
    const { clock } = this.environment;
    bus.work(this.kinds.timed, (name) => void this.timedStarts.push({ name, atMs: clock.monotonicMs() }), options);
    await bus.start();
    return worker;
  }

  async send(count: number, tenant: string | undefined, site = 'a'): Promise<void> {
    const sends = Array.from({ length: count }, () => {
      const job = this.sent++;
      const key = this.scenario.hasKeys && { key: `${job % KEYS}` };
      return this.operator.enqueue(this.kinds.sync, job, { headers: { site }, ...key, ...(tenant && { tenant }) });
    });
    await Promise.all(sends);
  }

  /** Resolves with the runs that start meanwhile. */
  async pass(periods: number): Promise<Run[]> {
    const before = this.runs.length;
    await this.environment.pass(periods * this.environment.periodMs);
    return this.runs.slice(before);
  }

  /** Gives up silently, because the checks report what is missing. */
  async passUntil(isDone: () => boolean): Promise<void> {
    for (let period = 0; period < DEADLINE_PERIODS && !isDone(); period++) await this.pass(1);
  }

  async stop(bus: Bus): Promise<void> {
    let isDrained = false;
    const drained = bus.drain(30_000).finally(() => (isDrained = true));
    await this.passUntil(() => isDrained);
    await drained;
    await bus.close();
  }

  async close(): Promise<void> {
    await Promise.all(this.#buses.map((bus) => bus.close()));
  }

  async #run(worker: number, job: number, message: Message): Promise<void> {
    const { clock, periodMs } = this.environment;
    const { tenant, key, attempt } = message;
    const site = message.header('site');
    const run = { job, worker, tenant, key, site, attempt, startMs: clock.monotonicMs(), endMs: Infinity };
    this.runs.push(run);
    if (tenant === undefined) await this.gate;
    await sleep(clock, periodMs / 8);
    run.endMs = clock.monotonicMs();
  }
}
