import { type Delivery, type Message, TrunklineError, fixed, queue, text } from '@trunkline/bus';
import { BUS_PARTITIONS, BusProcess, DELIVERY_MS, TOLERANCE_MS } from './bus-process.js';
import type { GroupHistory } from './history.js';
import type { SimHost } from './host.js';

const ATTEMPTS = 3;
const EXPECTED_ERRORS: readonly string[] = ['TIMED_OUT', 'ENGINE_UNAVAILABLE', 'CLOSED'];

export const jobs = queue('jobs', text(), {
  partitions: BUS_PARTITIONS,
  sharing: 'partitions', // The checks and the planted bugs concern the ownership of partitions.
  retry: { attempts: ATTEMPTS, backoff: fixed(40) },
});
export const JOBS_GROUP = 'jobs.workers';
export const DEAD_JOBS = `${JOBS_GROUP}.dead`;

/** Whether a job fails on every attempt, and must therefore be dead-lettered. */
export function alwaysFails(job: string): boolean {
  return Number(job.split(':')[1]) % 11 === 10;
}

/** The outcomes of jobs. */
export interface JobOutcomes {
  readonly done: Set<string>;
  /** Jobs that have failed their last attempt. */
  readonly dead: Set<string>;
}

/** Enqueues jobs. */
export class SimEnqueuer extends BusProcess {
  #next = 0;
  #pending = 0;

  constructor(
    host: SimHost,
    private readonly history: GroupHistory,
  ) {
    super(host, 'enqueuers', (bus) => bus.declare([jobs]));
  }

  get idle(): boolean {
    return this.#pending === 0;
  }

  act(): void {
    const { bus, host } = this;
    if (!host.alive || bus === undefined) return;
    const { topic } = this.history;
    const { random } = host.sim;
    const sequence = this.#next++;
    const job = `${host.name}:${sequence}`;
    const key = random.chance(60) ? `k${random.below(4)}` : null;
    topic.sent(job, { producer: host.name, sequence, key });
    this.#pending += 1;
    const limitMs = DELIVERY_MS + TOLERANCE_MS;
    const watchdog = host.sim.schedule(limitMs * 1000, 'watchdog', host.lifetime, () => {
      this.violations.push(`enqueueing ${job} neither succeeded nor failed within ${limitMs} virtual ms`);
    });
    void bus
      .enqueue(jobs, job, key === null ? {} : { key })
      .then(
        () => {
          host.sim.trace(`${job} is enqueued`);
          topic.acknowledge(job, -1, -1);
        },
        (reason: unknown) => {
          const code = reason instanceof TrunklineError ? reason.code : 'unexpected error';
          host.sim.trace(`${job} fails: ${code}`);
          topic.failed(job);
          if (!EXPECTED_ERRORS.includes(code)) this.violations.push(`enqueueing ${job} failed with ${String(reason)}`);
        },
      )
      .finally(() => {
        watchdog.cancelled = true;
        this.#pending -= 1;
      });
  }
}

/** Runs jobs. Some fail on their first attempt, and some on every attempt. */
export class SimWorker extends BusProcess {
  constructor(
    host: SimHost,
    private readonly history: GroupHistory,
    private readonly outcomes: JobOutcomes,
  ) {
    super(host, 'workers', (bus) => {
      bus.work(jobs, (job, message) => this.#work(job, message));
    });
  }

  async #work(job: string, message: Message): Promise<void> {
    const { host, history } = this;
    const { partition, offset, key } = message;
    // A run that a crash interrupted raises `message.attempt`, but does not count against the retry policy.
    const { crashes = 0 } = Reflect.get(message, 'delivery') as Delivery;
    const attempt = message.attempt - crashes;
    const { random } = host.sim;
    host.sim.trace(`${host.name} starts ${job} at ${partition}/${offset}`);
    history.topic.seen({ partition, offset, key, value: job }, host.name);
    if (attempt > ATTEMPTS)
      this.violations.push(`${host.name} ran attempt ${attempt} of ${job}, which exceeds the retry policy`);
    await host.pause(random.below(random.chance(5) ? 1_500 : 8));
    host.sim.trace(`${host.name} ran ${job} at ${partition}/${offset}, attempt ${attempt}`);
    if (alwaysFails(job)) {
      if (attempt === ATTEMPTS) this.#finish(this.outcomes.dead, job, message);
      throw new Error(`${job} always fails`);
    }
    if (attempt === 1 && Number(job.split(':')[1]) % 5 === 3) throw new Error(`${job} fails on its first attempt`);
    this.#finish(this.outcomes.done, job, message);
  }

  #finish(outcome: Set<string>, job: string, { partition, offset }: Message): void {
    outcome.add(job);
    this.history.handled(partition, offset);
  }
}
