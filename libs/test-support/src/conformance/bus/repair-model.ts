import { describe, expect, it } from '@jest/globals';
import { type Bus, type DeadLetter, type DeadLetterBox, Reject, type TrackedQueue, json, queue } from '@trunkline/bus';
import { fromUtf8 } from '@trunkline/kernel';
import { SimRandom } from '../../simulation/sim-random.js';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';
import { started } from './tracked-jobs.js';

const IDS = ['a', 'b', 'c', 'd', 'e'];
const STEPS = 30;
/** Fewer than there are ids, so that the store forgets jobs whose dead letters are open. */
const KEPT_JOBS = 3;

/** One enqueue. Its payload is its position in the list of all. */
interface ModelJob {
  readonly id: string;
  state: 'open' | 'completed' | 'discarded';
  hasFailed: boolean;
  /** Its dead letter was discarded directly, so a retry by id may still run it. */
  isRestorable?: boolean;
  runs: number;
}

/** Applies an operator's actions to a queue, and predicts which jobs run and which dead letters stay open. */
class RepairModel {
  readonly jobs: ModelJob[] = [];
  readonly #runs: number[] = [];
  /** The job that last had each id. */
  readonly #holders = new Map<string, ModelJob>();
  /** The job that last failed with each id. */
  readonly #lastFailed = new Map<string, ModelJob>();
  #isBroken = true;
  #turn = 0;

  constructor(
    private readonly random: SimRandom,
    private readonly contract: TrackedQueue<number, number>,
    private readonly buses: readonly Bus[],
  ) {
    buses[0]!.work(contract, (payload) => {
      this.#runs[payload] = (this.#runs[payload] ?? 0) + 1;
      if (this.#isBroken) throw new Reject('broken');
    });
  }

  async step(): Promise<string> {
    const { random } = this;
    const id = IDS[random.below(IDS.length)]!;
    const letters = await this.#openLetters();
    const letter = letters[random.below(letters.length || 1)];
    this.#isBroken = random.below(3) > 0;
    if (letter === undefined || random.below(5) < 2) return await this.#enqueue(id).then(() => `enqueue ${id}`);
    const actions = Object.entries({
      retry: () => this.#change(this.#jobOf(letter).id, 'retry'),
      retryAny: () => this.#change(id, 'retry'),
      remove: () => this.#change(id, 'remove'),
      retryLetter: () => this.#box.retry(letter.offset).then(() => this.#ran(this.#jobOf(letter))),
      discard: () => this.#box.discard(letter.offset).then(() => this.#discarded(this.#jobOf(letter))),
      redrive: () => this.#redrive(),
      bulk: () => this.#changeAll(random.below(3) === 0 ? 'clean' : 'retry'),
      race: () => this.#race(letter),
    });
    const [name, action] = actions[random.below(actions.length)]!;
    await action();
    return `${name} (id ${id}, letter ${letter.offset})`;
  }

  async check(steps: readonly string[]): Promise<void> {
    const isIdle = async (): Promise<boolean> => {
      const { waiting, running } = await this.#bus.jobs(this.contract).counts();
      return waiting + running === 0;
    };
    await until('the queue is idle', isIdle, WAIT_MS);
    const open = (await this.#openLetters()).map((letter) => this.jobs.indexOf(this.#jobOf(letter)));
    const failedButClosed = (await this.#failed()).filter(({ state }) => state !== 'open');
    expect({ steps, runs: this.#runs, open: open.sort((a, b) => a - b), failedButClosed }).toEqual({
      steps,
      runs: this.jobs.map(({ runs }) => runs),
      open: this.jobs.flatMap(({ state }, at) => (state === 'open' ? at : [])),
      failedButClosed: [],
    });
  }

  async #enqueue(id: string): Promise<void> {
    const job: ModelJob = { id, state: 'open', hasFailed: false, runs: 0 };
    await this.#bus.enqueue(this.contract, this.jobs.push(job) - 1, { id });
    this.#ran(job);
  }

  async #change(id: string, change: 'retry' | 'remove'): Promise<void> {
    const handle = this.#bus.job(this.contract, id);
    const job = this.#holders.get(id)!;
    if (!(await handle[change]())) expect((await handle.status())?.state).not.toBe('failed');
    else if (change === 'retry') this.#retried(this.#lastFailed.get(id)!);
    else if (job.state === 'open') job.state = 'discarded';
  }

  async #changeAll(change: 'retry' | 'clean'): Promise<void> {
    const jobs = this.#bus.jobs(this.contract);
    const failed = await this.#failed();
    const discardDeadLetters = this.random.below(2) === 0;
    expect(await (change === 'retry' ? jobs.retry() : jobs.clean({ state: 'failed', discardDeadLetters }))).toBe(
      failed.length,
    );
    for (const job of failed) {
      if (change === 'retry') this.#ran(job);
      else if (discardDeadLetters) job.state = 'discarded';
    }
  }

  async #redrive(): Promise<void> {
    const open = this.jobs.filter(({ state }) => state === 'open');
    const due = open.filter(
      (job) =>
        job === this.jobs.findLast(({ id, hasFailed, state }) => id === job.id && hasFailed && state !== 'discarded'),
    );
    const { redriven, superseded = 0 } = await this.#box.redrive({ maxRedrives: Infinity });
    expect({ redriven, superseded }).toEqual({ redriven: due.length, superseded: open.length - due.length });
    for (const job of due) this.#ran(job);
  }

  /** Several operators act on one failure at the same moment, and exactly one succeeds. Only a retry by id can follow a discard. */
  async #race(letter: DeadLetter): Promise<void> {
    const job = this.#jobOf(letter);
    const hasId = this.#holders.get(job.id) === job;
    const succeeds = (action: Promise<void>): Promise<boolean> =>
      action.then(
        () => true,
        () => false,
      );
    this.#isBroken = false;
    const range = { fromOffset: letter.offset, untilOffset: letter.offset + 1 };
    const [isDiscarded, first, second, isRetried] = await Promise.all([
      this.random.below(2) === 0 && this.#box.discardAll(range).then((count) => count > 0),
      succeeds(this.#box.retry(letter.offset)),
      succeeds(this.#box.retry(letter.offset)),
      hasId && this.#bus.job(this.contract, job.id).retry(),
    ]);
    expect([isDiscarded || isRetried, first, second].filter(Boolean)).toHaveLength(1);
    if (isDiscarded && !isRetried) this.#discarded(job);
    else this.#ran(job);
  }

  #discarded(job: ModelJob): void {
    job.state = 'discarded';
    job.isRestorable = true;
  }

  #retried(job: ModelJob): void {
    if (job.isRestorable === true) job.state = 'open';
    job.isRestorable = false;
    this.#ran(job);
  }

  #ran(job: ModelJob): void {
    expect(job.state).toBe('open');
    job.runs += 1;
    job.hasFailed ||= this.#isBroken;
    if (this.#isBroken) this.#lastFailed.set(job.id, job);
    else job.state = 'completed';
    this.#holders.set(job.id, job);
  }

  async #failed(): Promise<ModelJob[]> {
    const { jobs } = await this.#bus.jobs(this.contract).list({ state: 'failed' });
    return jobs.map(({ id }) => this.#holders.get(id)!);
  }

  async #openLetters(): Promise<DeadLetter[]> {
    const open: DeadLetter[] = [];
    for await (const letter of this.#box.list()) if (!letter.isRedriven) open.push(letter);
    return open;
  }

  #jobOf({ value }: DeadLetter): ModelJob {
    return this.jobs[Number(fromUtf8(value!))]!;
  }

  /** Alternates between the processes. */
  get #bus(): Bus {
    return this.buses[this.#turn++ % this.buses.length]!;
  }

  get #box(): DeadLetterBox {
    return this.#bus.deadLetters(`${this.contract.name}.workers`);
  }
}

/** `REPAIR_SEED` and `REPAIR_RUNS` select the sequences. */
export function describeRepairModel(kit: Kit): void {
  const first = Number(process.env['REPAIR_SEED'] ?? 1);
  const seeds = Array.from({ length: Number(process.env['REPAIR_RUNS'] ?? 1) }, (_, at) => first + at);
  describe('repairs', () => {
    it.each(seeds)(
      'agree in a random sequence of retries, redrives, discards and removals (seed %d)',
      async (seed) => {
        const contract = queue(kit.name('jobs'), json<number>(), {
          tracked: true,
          partitions: 1,
          keepFinishedCount: KEPT_JOBS,
        });
        const buses = await Promise.all([started(kit, 'worker'), started(kit, 'operator')]);
        const model = new RepairModel(new SimRandom(seed), contract, buses);
        const steps: string[] = [];
        while (steps.length < STEPS) {
          steps.push(await model.step());
          await model.check(steps);
        }
      },
      4 * WAIT_MS,
    );
  });
}
