import { TrunklineError } from '@trunkline/bus';
import { BusProcess } from '../system/bus-process.js';
import type { SimHost } from '../system/host.js';
import { type Outcome, PlainJobs, type StoreJob, type StoreLedger, TrackedJobs } from './ledger.js';

const KEYS = 4;
const DELAY_MS_MAX = 4_000;
/** Such a job outlasts many segments, and runs only on request. */
const FAR_DELAY_MS = 86_400_000;
const RESULT_TIMEOUT_MS = 6_000;
const PADDING = 'p'.repeat(400);
const EXPECTED_ERRORS: readonly string[] = ['TIMED_OUT', 'ENGINE_UNAVAILABLE'];

/** A process that enqueues, changes and observes jobs. It does not wait for one call before it makes the next. */
export class StoreSender extends BusProcess {
  inFlight = 0;

  constructor(
    host: SimHost,
    private readonly ledger: StoreLedger,
  ) {
    super(host, 'senders', (bus) => bus.declare([PlainJobs, TrackedJobs]));
  }

  /** Enqueues a few jobs with one key, or without a key. */
  enqueue(): void {
    const { random } = this.host.sim;
    const isTracked = random.chance(60);
    const key = random.chance(80) ? `${isTracked ? 't' : 'p'}${random.below(KEYS)}` : undefined;
    const isDelayed = random.chance(25);
    for (let left = 1 + random.below(5); left > 0; left--) {
      const id = isTracked ? `${this.ledger.jobs.length}` : undefined;
      const delayMs = isTracked && random.chance(15) ? FAR_DELAY_MS : 1 + random.below(DELAY_MS_MAX);
      this.#call(() => this.#enqueue(id, key, isDelayed ? delayMs : undefined));
    }
  }

  /** Cancels, replaces or expedites a tracked job, preferably a running one. */
  change(): void {
    const { random } = this.host.sim;
    const { jobs, runs } = this.ledger;
    const running = runs.filter(({ endMs }) => endMs === Infinity).map(({ value }) => jobs[value]!);
    const isChangeable = (job: StoreJob): boolean => isAcceptedWithId(job) && !job.change && !job.outcome;
    const job =
      (random.chance(70) && this.#pick(running.filter(isChangeable))) ||
      this.#pick(jobs.filter(isChangeable).slice(-10));
    if (job === undefined) return;
    if (job.dueAtMs !== undefined && random.chance(30)) return this.#call(() => this.#runNow(job.id!));
    // A `runNow` that has timed out could still reach the replacement.
    const kind = job.expeditedMs < Infinity || random.chance(50) ? 'cancel' : 'replace';
    job.change = { kind, calledMs: this.host.nowMs };
    this.host.sim.trace(`${kind} of job ${job.value}`);
    this.#call(() => (kind === 'cancel' ? this.#cancel(job) : this.#replace(job)));
  }

  /** Looks up one of the latest tracked jobs, or any. */
  lookUp(): void {
    const all = this.ledger.jobs.filter(ownsId);
    const job = this.#pick(this.host.sim.random.chance(50) ? all.slice(-10) : all);
    if (job !== undefined) this.#call(() => this.#observeStatus(job));
  }

  /** Makes every delayed job of the tracked queue available. */
  async runDelayedJobs(): Promise<void> {
    const { jobs } = await this.bus!.jobs(TrackedJobs).list({ state: 'delayed' });
    await Promise.all(jobs.map(({ id }) => this.#runNow(id)));
  }

  /** Reads the outcome of every tracked job once the queue is empty. */
  async observeAll(): Promise<void> {
    const jobs = this.ledger.jobs.filter(ownsId);
    await Promise.all(jobs.map((job) => this.#observeResult(job)));
  }

  async #enqueue(
    id: string | undefined,
    key: string | undefined,
    delayMs: number | undefined,
    replaces = false,
  ): Promise<void> {
    const { ledger, bus, host } = this;
    const value = ledger.jobs.length;
    const dueAtMs = delayMs === undefined ? undefined : host.ports.clock.nowMs() + delayMs;
    const job: StoreJob = {
      value,
      id,
      key,
      dueAtMs,
      isUrgent: id !== undefined && value % 5 === 2,
      alwaysFails: value % 19 === 18,
      sentMs: host.nowMs,
      acceptedMs: Infinity,
      expeditedMs: Infinity,
      change: undefined,
      outcome: undefined,
    };
    ledger.jobs.push(job);
    host.sim.trace(`job ${value} is sent with id ${id}, key ${key} and a delay of ${delayMs}`);
    const payload = { value, padding: PADDING };
    const options = { ...(key !== undefined && { key }), ...(dueAtMs !== undefined && { at: new Date(dueAtMs) }) };
    const priority = job.isUrgent ? 'high' : 'normal';
    if (id === undefined) await bus!.enqueue(PlainJobs, payload, options);
    else
      await bus!.enqueue(TrackedJobs, payload, { ...options, id, priority, ...(replaces && { ifExists: 'replace' }) });
    job.acceptedMs = host.nowMs;
    host.sim.trace(`job ${value} is accepted`);
    if (id !== undefined && host.sim.random.chance(50)) this.#call(() => this.#observeResult(job));
  }

  async #runNow(id: string): Promise<void> {
    const { sim } = this.host;
    for (const job of this.ledger.jobs) if (job.id === id) job.expeditedMs = Math.min(job.expeditedMs, sim.nowMs);
    if (await this.bus!.job(TrackedJobs, id).runNow()) sim.recordFault('delayed job expedited', id);
  }

  async #cancel(job: StoreJob): Promise<void> {
    if (await this.bus!.job(TrackedJobs, job.id!).cancel()) this.#observe(job, 'cancelled');
    else if (!['completed', 'failed'].includes(await this.#observeStatus(job)))
      this.violations.push(`job ${job.value} could not be cancelled, although it had not ended`);
  }

  async #replace(job: StoreJob): Promise<void> {
    const { sim } = this.host;
    await this.#enqueue(job.id, job.key, sim.random.chance(30) ? 1 + sim.random.below(DELAY_MS_MAX) : undefined, true);
    job.outcome ??= { state: 'replaced', seenMs: sim.nowMs, token: undefined };
    sim.recordFault('job replaced', `${job.value}`);
  }

  async #observeStatus(job: StoreJob): Promise<string> {
    const { outcome } = job;
    const state = (await this.bus!.job(TrackedJobs, job.id!).status())?.state ?? 'unknown';
    if (state === 'completed' || state === 'failed' || state === 'cancelled') this.#observe(job, state);
    else if (state === 'unknown') this.violations.push(`lost-job: job ${job.value} was accepted, and is unknown`);
    else if (outcome !== undefined && ownsId(job))
      this.violations.push(`the outcome of job ${job.value} changed from ${outcome.state} to ${state}`);
    return state;
  }

  async #observeResult(job: StoreJob): Promise<void> {
    try {
      const { value, token } = await this.bus!.job(TrackedJobs, job.id!).result({ timeoutMs: RESULT_TIMEOUT_MS });
      if (ownsId(job) && value !== job.value) this.violations.push(`job ${job.value} has the result of job ${value}`);
      this.#observe(job, 'completed', token);
    } catch (reason) {
      const { code } = TrunklineError.from(reason);
      if (code !== 'JOB_FAILED' && code !== 'JOB_CANCELLED') throw reason;
      this.#observe(job, code === 'JOB_FAILED' ? 'failed' : 'cancelled');
    }
  }

  #observe(job: StoreJob, state: Outcome['state'], token?: number): void {
    if (!ownsId(job)) return;
    const { sim } = this.host;
    sim.recordFault(job.outcome === undefined ? `job seen as ${state}` : 'outcome seen again', `${job.value}`);
    this.ledger.observe(job, { state, seenMs: sim.nowMs, token });
  }

  /** A call that fails because of an outage may or may not have taken effect. */
  #call(call: () => Promise<unknown>): void {
    this.inFlight += 1;
    void call()
      .catch((reason: unknown) => {
        this.host.sim.trace(`a call failed: ${String(reason)}`);
        if (!(reason instanceof TrunklineError) || !EXPECTED_ERRORS.includes(reason.code))
          this.violations.push(`a call failed with ${String(reason)}`);
      })
      .finally(() => (this.inFlight -= 1));
  }

  #pick(jobs: readonly StoreJob[]): StoreJob | undefined {
    return jobs[this.host.sim.random.below(Math.max(1, jobs.length))];
  }
}

function isAcceptedWithId({ id, acceptedMs }: StoreJob): boolean {
  return id !== undefined && acceptedMs < Infinity;
}

/** Whether a lookup of its id certainly describes this job. */
function ownsId(job: StoreJob): boolean {
  return isAcceptedWithId(job) && job.change?.kind !== 'replace';
}
