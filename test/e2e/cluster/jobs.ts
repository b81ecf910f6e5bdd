import { Bus, type HandlerLane, exponential, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type Attempt, type Job, JobHistory } from './job-history.js';
import { pause } from './nemesis.js';

const EVERY_MS = 25;
const WORK_MS_MAX = 40;
const WAITING_MAX = 500;
/** Every so many jobs one can only fail. */
const HOPELESS_EVERY = 40;
const ATTEMPTS_MAX = 3;
const DRAIN_MS_MAX = 20_000;

interface Step {
  readonly value: number;
}

const Work = queue('recorded.jobs', json<Step>(), {
  partitions: 3,
  retry: { attempts: ATTEMPTS_MAX, backoff: exponential(20, 200) },
});
const Buried = topic('recorded.jobs.workers.dead', json<Step>(), { partitions: 1 });

/** A process that gives jobs to a queue of the bus, two that do them, and one that reads the dead letters. */
export class RecordedJobs {
  readonly history = new JobHistory(ATTEMPTS_MAX);
  readonly #giver: Bus;
  readonly #others: readonly Bus[];
  readonly #lanes = new Map<string, HandlerLane>();
  readonly #running = new Set<Attempt & { readonly place: string }>();
  #waiting = 0;
  #isOver = false;
  #giving: Promise<void> = Promise.resolve();

  private constructor(bootstrap: string) {
    const bus = (service: string): Bus => {
      const engine = kafka({ brokers: bootstrap.split(',') });
      return new Bus({ service, engine, clock: nodeClock, random: nodeRandom });
    };
    this.#giver = bus('giver');
    const workers = ['worker-1', 'worker-2'].map((name) => {
      const worker = bus(name);
      const work = (step: Step, at: Place): Promise<void> => this.#work(name, step, at);
      this.#lanes.set(name, worker.work(Work, work, { concurrency: 4 }));
      return worker;
    });
    const digger = bus('digger');
    digger.subscribe(Buried, ({ value }) => void this.history.buried.push(value));
    this.#others = [...workers, digger];
  }

  static async start(bootstrap: string): Promise<RecordedJobs> {
    const jobs = new RecordedJobs(bootstrap);
    const buses = [jobs.#giver, ...jobs.#others];
    await Promise.all(buses.map((bus) => bus.start())).catch(async (reason: unknown) => {
      await Promise.all(buses.map((bus) => bus.close()));
      throw reason;
    });
    jobs.#giving = jobs.#give();
    return jobs;
  }

  /** Resolves when the queue has answered for every job, or refused it; the workers go on. */
  async stopGiving(): Promise<void> {
    this.#isOver = true;
    await this.#giving;
    await this.#giver.drain(DRAIN_MS_MAX);
  }

  async close(): Promise<void> {
    await this.stopGiving();
    await Promise.all(this.#others.map((bus) => bus.drain(DRAIN_MS_MAX)));
  }

  async #give(): Promise<void> {
    const given: Promise<void>[] = [];
    while (!this.#isOver) {
      if (this.#waiting < WAITING_MAX) given.push(this.#giveOne());
      await pause(EVERY_MS);
    }
    await Promise.all(given);
  }

  async #giveOne(): Promise<void> {
    const value = this.history.jobs.length; // Workers find a job by it.
    const job: Job = { value, isHopeless: value % HOPELESS_EVERY === HOPELESS_EVERY - 1, isAccepted: false };
    this.history.jobs.push(job);
    this.#waiting += 1;
    try {
      await this.#giver.enqueue(Work, { value }, { key: String(value % 50) });
      job.isAccepted = true;
    } catch {
      // It may be there or not.
    } finally {
      this.#waiting -= 1;
    }
  }

  async #work(worker: string, { value }: Step, { partition, attempt: number }: Place): Promise<void> {
    const place = `${Work.name}/${partition}`;
    const beside = [...this.#running].find(
      (other) => other.value === value && other.worker !== worker && this.#holds(other.worker, place),
    );
    const attempt = { value, worker, number, beside: beside?.worker, outcome: 'running' as Attempt['outcome'], place };
    this.history.attempts.push(attempt);
    this.#running.add(attempt);
    await pause(nodeRandom.below(WORK_MS_MAX));
    this.#running.delete(attempt);
    const isHopeless = this.history.jobs[value]?.isHopeless === true;
    attempt.outcome = isHopeless ? 'failed' : 'done';
    if (isHopeless) throw new Error(`${value} cannot be done`);
  }

  #holds(worker: string, place: string): boolean {
    return this.#lanes.get(worker)!.health().assigned.includes(place);
  }
}

interface Place {
  readonly partition: number;
  readonly attempt: number;
}
