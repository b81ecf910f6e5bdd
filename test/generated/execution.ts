import { Bus, type HandlerGroup, type TrackedEnqueueOptions, fixed, json, queue } from '@trunkline/bus';
import { type Clock, type Logger, silentLogger } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import type { Environment, Process } from './environment.js';
import { searchMarkers } from './erasures.js';
import { History, type Job, type JobChange, NEVER, type Operation, codeOf } from './history.js';
import { FAR_DELAY_MS, type JobOptions, KINDS, TENANTS, without } from './options.js';
import { type Payload, createClaims, payloadOf } from './payloads.js';
import type { Program } from './program.js';
import { STEPS, type Step, type StepType } from './steps.js';
import { Workers } from './workers.js';

const SetEnded = queue('set-ended', json<string>());
/** A program is stuck if something is unfinished, and nothing has happened for this long. */
const STUCK_MS = 20_000;
/** The permits of `globalConcurrency` that a crashed worker held have to expire. */
const STUCK_AFTER_CRASH_MS = 90_000;
const POLL_MS = 200;

const trackedQueue = (name: string, options: object = {}) =>
  queue(name, json<Payload>(), { tracked: true, result: json<Payload>(), ...options });
/** A plain queue gets this type too. The generator leaves out the steps that need tracking. */
type JobQueue = ReturnType<typeof trackedQueue>;

export interface RunningProcess extends Pick<Process, 'kill'> {
  readonly bus: Bus;
  isKilled: boolean;
}

/** Runs one program through the public API, and records its history. */
export class Execution {
  readonly history: History;
  readonly clock: Clock;
  readonly queue: JobQueue;
  readonly kinds: ReadonlyMap<string, JobQueue>;
  /** It has no worker, so its jobs stay until they are erased. */
  readonly followUps = trackedQueue('follow-ups');
  readonly claims = createClaims();
  /** The process of the sender and the operator. It also has the failure hook. */
  readonly bus: Bus;
  readonly group: HandlerGroup;
  readonly workers = new Workers(this);
  readonly #processes: RunningProcess[] = [];
  readonly #sealed = new Set<string>();
  readonly #dedupeIds = new Set<string>();

  constructor(
    program: Program,
    private readonly environment: Environment,
  ) {
    this.clock = environment.clock;
    this.history = new History(program, this.clock, environment.slackMs);
    const { tracked, attempts = 1, backoffMs = 0, ...others } = program.queue;
    const options = { ...others, retry: { attempts, backoff: fixed(backoffMs) } };
    this.queue = tracked ? trackedQueue('jobs', options) : (queue('jobs', json<Payload>(), options) as JobQueue);
    this.kinds = new Map(KINDS.map((kind) => [kind, this.queue.jobKind(kind, json<Payload>()) as unknown as JobQueue]));
    this.bus = this.createProcess('sender').bus;
    this.group = this.bus.group(this.queue);
  }

  /** Rejects if a step fails or the program is stuck. */
  async run(): Promise<void> {
    const { bus, history } = this;
    bus.onJobFailed(this.queue, (payload, { error }) => {
      history.record(`the failure hook gets job ${payload?.number}: ${error.code}`);
      const code = error.text.includes('runs in a row were interrupted') ? 'POISON' : error.code;
      // An erasure may have deleted a large payload.
      if (payload !== undefined) history.jobs[payload.number]!.hookCalls.push(code);
    });
    bus.work(SetEnded, (set) => void history.finalJobs.push({ set, at: history.record(`the set ${set} has ended`) }));
    try {
      await bus.start();
      for (const step of history.program.steps) await this.#perform(step);
      await this.#finish();
    } finally {
      await Promise.all(this.#processes.filter(({ isKilled }) => !isKilled).map((each) => each.bus.close()));
    }
  }

  createProcess(service: string): RunningProcess {
    const warn = (text: string, fields?: object): void => {
      if (!created.isKilled) this.history.warnings.push(`${text} ${JSON.stringify(fields) ?? ''}`);
    };
    const logger: Logger = { ...silentLogger, warn, error: warn };
    const random = new SeededRandom(this.#processes.length + 1);
    const { engine, clock, kill } = this.environment.connect();
    const bus = new Bus({ service, engine, clock, random, logger, claims: this.claims, announcements: false });
    const created: RunningProcess = { bus, isKilled: false, ...(kill && { kill }) };
    this.#processes.push(created);
    return created;
  }

  /** Resolves early if `signal` is aborted. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (ms === 0 || signal?.aborted) return resolve();
      this.clock.after(ms, resolve);
      signal?.addEventListener('abort', () => resolve());
    });
  }

  async enqueue(given: JobOptions): Promise<void> {
    const { history } = this;
    const options = without(given, { set: this.#sealed.has(given.set ?? '') });
    const number = history.jobs.length;
    const start = history.record(`job ${number} is enqueued: ${JSON.stringify(options)}`);
    const expiresAtMs = Math.floor(start.ms) + (options.expiresInMs ?? Infinity);
    const job: Job = { number, options, start, end: NEVER, expiresAtMs, runs: [], hookCalls: [] };
    history.jobs.push(job);
    const sent = sendOptionsOf(job);
    const isDuplicate = sent.dedupeId !== undefined && this.#dedupeIds.has(sent.dedupeId);
    if (sent.dedupeId !== undefined) this.#dedupeIds.add(sent.dedupeId);
    try {
      const enqueued = await this.bus.enqueue(this.kinds.get(options.kind ?? '') ?? this.queue, payloadOf(job), sent);
      const created = options.identity === undefined ? !isDuplicate : enqueued.created;
      job.admission = created === undefined ? 'unknown' : created ? 'added' : 'skipped';
      if (history.program.queue.tracked) job.id = enqueued.id;
    } catch (reason) {
      if (codeOf(reason) !== 'QUEUE_FULL') throw reason;
      job.admission = 'full';
    }
    job.end = history.record(`job ${number} is ${job.admission}`);
    if (hasWaiter(job)) void this.#wait(job).then((state) => (job.waiterSaw = state));
  }

  async change(age: number, name: JobChange['name']): Promise<void> {
    const { history } = this;
    const job = history.jobs.at(-1 - age);
    if (job?.id === undefined) return;
    const start = history.record(`${name} job ${job.number}`);
    const isChanged = await this.bus.job(this.queue, job.id)[name]();
    const end = history.record(`${name} returns ${isChanged}`);
    if (isChanged) history.changes.push({ name, id: job.id, start, end });
  }

  async seal(set: string): Promise<void> {
    if (this.#sealed.has(set)) return;
    this.#sealed.add(set);
    await this.bus.jobSet(this.queue, set).seal({ queue: SetEnded, payload: set });
  }

  async #perform([name, argument]: Step): Promise<void> {
    const { history } = this;
    const start = history.record(`step ${name} ${name === 'enqueue' ? '' : (JSON.stringify(argument) ?? '')}`);
    const operation = { name, argument, start, end: NEVER } as Operation;
    history.operations.push(operation);
    await (STEPS[name] as StepType<unknown>).run(this, argument);
    operation.end = history.record(`step ${name} is done`);
  }

  async #wait({ id, options }: Job): Promise<string> {
    const handle = this.bus.job(this.queue, id!);
    try {
      if (options.waiter === 'result') return await handle.result({ timeoutMs: 600_000 }).then(() => 'completed');
      let state = 'nothing';
      for await (const event of handle.watch()) if (event.type === 'state') state = event.value;
      return state;
    } catch (reason) {
      const code = codeOf(reason);
      return { JOB_FAILED: 'failed', JOB_CANCELLED: 'cancelled' }[code] ?? code;
    }
  }

  /** Lets every job run, waits until all is finished, and reads the last statuses. */
  async #finish(): Promise<void> {
    const { history, bus, workers } = this;
    await this.#perform(['resume', undefined]);
    if (history.operationsOf('pauseTenant').length > 0)
      for (const tenant of TENANTS) await this.#perform(['resumeTenant', tenant]);
    await this.#perform(['startWorker', 0]);
    await this.#until(() => this.#unfinishedJobs());
    await workers.stopped();
    await this.#until(() => this.#unnotified());
    await this.sleep(POLL_MS); // A repeated hook or final job would arrive now.
    for (const each of workers.buses) {
      const health = each.health();
      if (health.status !== 'up') throw new Error(`an idle worker is not healthy: ${JSON.stringify(health)}`);
    }
    for (const job of history.jobs) {
      if (job.id !== undefined && job.options.identity === undefined)
        job.status = await bus.job(this.queue, job.id).status();
    }
    if (history.operationsOf('erase').length > 0) await searchMarkers(this);
  }

  async #unfinishedJobs(): Promise<string | undefined> {
    const { history, bus } = this;
    if (history.runs.some(({ call }) => call.end === NEVER)) return 'a handler is running';
    // The backlog leaves out delayed jobs.
    const isDelayed = ({ end, options: { delayMs } }: Job): boolean =>
      delayMs !== undefined && delayMs < FAR_DELAY_MS && !history.isNoticed(end, this.#before(delayMs));
    if (history.jobs.some(isDelayed)) return 'a job is delayed';
    const { jobs } = await bus.backlog(this.queue);
    if (jobs > 0) return `the backlog has ${jobs} jobs`;
    if (history.program.queue.tracked !== true) return undefined;
    const { jobs: unfinished } = await bus
      .jobs(this.queue)
      .list({ state: ['delayed', 'waiting', 'running', 'retrying'] });
    for (const { id } of unfinished)
      await this.change(
        history.jobs.toReversed().findIndex((job) => job.id === id),
        'runNow',
      );
    return unfinished.length === 0 ? undefined : `${unfinished.length} jobs are unfinished`;
  }

  #before(ms: number): { order: number; ms: number } {
    return { order: Infinity, ms: this.clock.nowMs() - ms };
  }

  async #unnotified(): Promise<string | undefined> {
    const { jobs, finalJobs } = this.history;
    const waiting = jobs.find((job) => hasWaiter(job) && job.waiterSaw === undefined);
    if (waiting !== undefined) return `the waiter of job ${waiting.number} has not settled`;
    const set = [...this.#sealed].find((name) => !finalJobs.some((each) => each.set === name));
    if (set !== undefined) return `the final job of the set ${set} has not run`;
    await this.sleep(this.history.slackMs);
    return undefined;
  }

  async #until(describePending: () => Promise<string | undefined>): Promise<void> {
    const { history, clock } = this;
    const stuckMs = history.workers.some(({ hasCrashed }) => hasCrashed) ? STUCK_AFTER_CRASH_MS : STUCK_MS;
    let [runs, sinceMs] = [history.runs.length, clock.nowMs()];
    for (let pending = await describePending(); pending !== undefined; pending = await describePending()) {
      if (history.runs.length > runs) [runs, sinceMs] = [history.runs.length, clock.nowMs()];
      if (clock.nowMs() - sinceMs > stuckMs) throw new Error(`the program is stuck: ${pending}`);
      if (runs > 20 * history.jobs.length) throw new Error('the jobs never stop running');
      await this.sleep(POLL_MS);
    }
  }
}

function sendOptionsOf({ options, expiresAtMs }: Job): TrackedEnqueueOptions {
  const { key, priority, delayMs, tenant, set, identity, dedupeId } = options;
  // Only equal jobs are duplicates on every engine.
  const dedupe = dedupeId && { dedupeId: [dedupeId, key, tenant, priority].join('/'), dedupeMs: 600_000 };
  const expiry = expiresAtMs < Infinity && { expiresAt: new Date(expiresAtMs) };
  return without(
    { key, priority, delayMs, tenant, set, ...identity, ...dedupe, ...expiry },
    {},
  ) as TrackedEnqueueOptions;
}

function hasWaiter({ options, admission }: Job): boolean {
  return options.waiter !== undefined && admission === 'added';
}
