import {
  BatchFailed,
  type Bus,
  type Interceptor,
  type Message,
  Reject,
  RetryLater,
  SlowDown,
  SlowTenant,
  type WorkOptions,
  limit,
} from '@trunkline/bus';
import type { Execution, RunningProcess } from './execution.js';
import { type Interval, NEVER, type Run, type WorkerLife, codeOf } from './history.js';
import { HOLD_MS } from './options.js';
import type { Payload } from './payloads.js';

const SLOW_JOB_MS = 2_200;
/** How long the replacement of a crashed worker lives, if it crashes too. */
const RESTARTED_MS = 20;

const RATE_NAMES = {
  key: ({ key }: Message) => key ?? '',
  tenant: ({ tenant }: Message) => tenant ?? '',
};

const ERRORS = {
  throw: () => new Error('planned failure'),
  Reject: () => new Reject('planned failure'),
  RetryLater: () => new RetryLater(40, 'planned failure'),
  SlowDown: () => new SlowDown(HOLD_MS, 'planned failure'),
  SlowTenant: () => new SlowTenant(100, 'planned failure'),
};

interface Worker {
  readonly number: number;
  readonly process: RunningProcess;
  readonly life: WorkerLife;
}

/** The worker processes of a program, each with its own bus. Their handlers follow the plan of each job. */
export class Workers {
  readonly #running = new Map<number, Worker>();
  readonly #stopping: Promise<void>[] = [];
  /** By job number. */
  readonly #admittedMs = new Map<number, number>();

  constructor(private readonly execution: Execution) {}

  get buses(): Bus[] {
    return [...this.#running.values()].map(({ process }) => process.bus);
  }

  async start(slot: number): Promise<void> {
    if (this.#running.has(slot)) return;
    const { history, queue, kinds } = this.execution;
    const number = history.workers.length;
    const life = { start: history.record(`worker ${number} starts`), stop: NEVER, end: NEVER };
    const worker = { number, life, process: this.execution.createProcess('worker') };
    const { bus } = worker.process;
    history.workers.push(life);
    this.#running.set(slot, worker);
    const { batch } = history.program.worker;
    const options = this.#options();
    const runBatch = (payloads: Payload[], messages: Message[]): Promise<Payload[]> =>
      this.#handle(worker, payloads, messages);
    const runOne = async (payload: Payload, message: Message): Promise<Payload> => {
      const [result] = await runBatch([payload], [message]).catch(({ failures }: BatchFailed) => {
        throw failures.get(0);
      });
      return result!;
    };
    if (batch !== undefined) bus.work(queue, runBatch, { ...options, batch });
    else for (const contract of [queue, ...kinds.values()]) bus.work(contract, runOne, options);
    await bus.start();
  }

  /** The program continues during the shutdown. */
  stop(slot: number): void {
    const worker = this.#running.get(slot);
    if (worker === undefined) return;
    this.#running.delete(slot);
    const stop = async (): Promise<void> => {
      worker.life.stop = this.execution.history.record(`the worker of slot ${slot} shuts down`);
      await worker.process.bus.drain(30_000);
      worker.life.end = this.execution.history.record(`the worker of slot ${slot} has closed`);
    };
    this.#stopping.push(stop());
  }

  /** Kills the worker of a slot and starts another, `times` in a row. Does nothing on a real server. */
  async crash(slot: number, times: number): Promise<void> {
    const { history } = this.execution;
    for (let crashes = 0; crashes < times; crashes++) {
      if (crashes > 0) await this.execution.sleep(RESTARTED_MS);
      const worker = this.#running.get(slot);
      if (worker?.process.kill === undefined) return;
      const end = history.record(`worker ${worker.number} crashes`);
      Object.assign(worker.life, { stop: end, end, hasCrashed: true });
      for (const run of history.runs.filter((each) => each.worker === worker.number && each.call.end.ms >= end.ms)) {
        run.isCrashed = true;
        if (run.end === NEVER) Object.assign(run, { end, isUnfinished: true });
        if (run.call.end === NEVER) run.call.end = end;
      }
      worker.process.isKilled = true;
      this.#running.delete(slot);
      await worker.process.kill();
      await this.start(slot);
    }
  }

  async stopped(): Promise<void> {
    await Promise.all(this.#stopping);
  }

  #options(): WorkOptions {
    const { worker } = this.execution.history.program;
    const {
      batch: _batch,
      stopsOnAbort: _stops,
      namesNoIndex: _names,
      rate,
      limit: numbers,
      rateBy,
      ...others
    } = worker;
    const noteAdmission: Interceptor = (next) => (exchange) => {
      this.#admittedMs.set((exchange.payload as Payload).number, this.execution.clock.nowMs());
      return next(exchange);
    };
    const by = rateBy && { by: RATE_NAMES[rateBy] };
    const given = numbers === undefined ? rate : { limit: limit('provider', numbers) };
    return { ...others, ...(given && { rate: { ...given, ...by } }), interceptors: [noteAdmission] };
  }

  async #handle({ number: worker, process }: Worker, payloads: Payload[], messages: Message[]): Promise<Payload[]> {
    const { history, clock } = this.execution;
    if (process.isKilled) return await forever();
    const numbers = payloads.map(({ number }) => number);
    const call = { start: history.record(`worker ${worker} is called with ${numbers.join(', ')}`), end: NEVER };
    const runs = numbers.map((number, index) => this.#begin(worker, call, number, messages[index]!));
    const { stopsOnAbort, namesNoIndex } = history.program.worker;
    const signals = runs.map(({ job }, index) =>
      stopsOnAbort || job.options.observesSignal ? messages[index]!.signal : undefined,
    );
    const anySignal = stopsOnAbort && AbortSignal.any(messages.map(({ signal }) => signal));
    await Promise.all(runs.map((run, index) => this.#work(process, run, anySignal ?? signals[index])));
    await Promise.all(runs.map((run, index) => this.#sendFollowUp(process, run, payloads[index]!, messages[index]!)));
    if (process.isKilled) return await forever();
    const failures = new Map<number, unknown>();
    for (const [index, run] of runs.entries()) {
      const signal = signals[index];
      if (run.plan !== 'succeed') failures.set(index, ERRORS[run.plan]());
      if (signal?.aborted) failures.set(index, signal.reason);
      if (signal?.aborted) run.abortCode = (signal.reason as { code: string }).code;
      else if (anySignal?.aborted) run.isStoppedByOther = true;
    }
    call.end = history.record(`worker ${worker} returns from ${numbers.join(', ')}`);
    for (const signal of signals)
      signal?.addEventListener('abort', () => runs.forEach((run) => (run.mayBeRepeated = runs.length > 1)));
    // Reading the signals to find a timeout would make every handler one that observes them.
    const isLate = clock.nowMs() - call.start.ms + history.slackMs / 2 >= (history.program.queue.timeoutMs ?? Infinity);
    if (isLate) for (const run of runs) run.abortCode = 'TIMED_OUT';
    if (stopsOnAbort === 'throw') anySignal?.throwIfAborted();
    const results = payloads.map((payload): Payload => ({ ...payload, isResult: true }));
    if (anySignal?.aborted) return results;
    if (namesNoIndex) failTogether(runs);
    if (failures.size > 0) throw new BatchFailed(failures, results);
    return results;
  }

  async #work(process: RunningProcess, run: Run, signal: AbortSignal | undefined): Promise<void> {
    const { durationMs = 0, isSlow } = run.job.options;
    await this.execution.sleep(isSlow ? SLOW_JOB_MS : durationMs, signal);
    if (process.isKilled) return await forever();
    run.isUnfinished = signal?.aborted === true;
    run.end = this.execution.history.record(`job ${run.job.number} ends: ${run.isUnfinished ? 'aborted' : run.plan}`);
  }

  /** A batch has to state the cause of a send. A single job leaves that to the bus. */
  async #sendFollowUp({ bus }: RunningProcess, run: Run, payload: Payload, cause: Message): Promise<void> {
    const { history, followUps } = this.execution;
    const { tenant, hasFollowUp } = run.job.options;
    if (hasFollowUp !== true || tenant === undefined) return;
    const options = { tenant, ...(history.program.worker.batch && { cause }) };
    run.followUp = await bus.enqueue(followUps, payload, options).then(() => 'sent', codeOf);
    history.record(`the follow-up of job ${run.job.number}: ${run.followUp}`);
  }

  #begin(worker: number, call: Interval, number: number, { attempt, isLastAttempt = false }: Message): Run {
    const { history } = this.execution;
    const job = history.jobs[number]!;
    const { slowsDown, failures = [], isBad } = job.options;
    const plans: readonly Run['plan'][] = slowsDown ? ['SlowDown', ...failures] : failures;
    const plan = plans[job.runs.length] ?? (isBad ? 'throw' : 'succeed');
    const admittedMs = this.#admittedMs.get(number)!;
    const run: Run = { job, worker, call, start: call.start, end: NEVER, admittedMs, attempt, isLastAttempt, plan };
    job.runs.push(run);
    history.runs.push(run);
    return run;
  }
}

/** The handler of a killed process never returns. */
function forever(): Promise<never> {
  return new Promise(() => {});
}

/** Throws the first planned error of a batch for all of its jobs, unless one of them was aborted. */
function failTogether(runs: readonly Run[]): void {
  const plan = runs.map((run) => run.plan).find((each) => each === 'throw' || each === 'Reject');
  if (plan === undefined || runs.some(({ abortCode }) => abortCode !== undefined)) return;
  for (const run of runs) Object.assign(run, { plan, sharesError: runs.length > 1 });
  throw ERRORS[plan]();
}
