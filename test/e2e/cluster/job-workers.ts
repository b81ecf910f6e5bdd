import { fileURLToPath } from 'node:url';
import { type TestProcess, startProcess, until } from '@trunkline/test-support';
import { SourceTree } from '../../upgrade/release.mjs';
import type { Attempt, JobHistory } from './job-history.js';
import { LEASE_MS, MAX_ATTEMPTS, type StoreName, type WorkerEvent, keyOf, machineMs } from './job-queues.js';
import type { BlindPeriod, LeaseHistory, LeasedRun } from './lease-history.js';
import { sleep } from './nemesis.js';
import type { RandomInt } from './random.js';

const PROGRAM = fileURLToPath(new URL('programs/job-worker.ts', import.meta.url));
const WORKERS = 2;
const START_TIMEOUT_MS = 200_000;
const BETWEEN_FAULTS_MS = 4_000;
/** The time that a thawed worker gets to notice its lost leases, on a busy machine. */
const THAW_MS = 2_000;

export type WorkerFault = 'kill' | 'long-freeze' | 'short-freeze';
const FAULTS: readonly WorkerFault[] = ['kill', 'long-freeze', 'kill', 'short-freeze'];

interface Worker {
  readonly name: string;
  readonly process: TestProcess;
  /** The runs that its output has reported so far, by their number. */
  readonly runs: { readonly attempt: Attempt; readonly run: LeasedRun }[];
  readLines: number;
  killedAtMs: number;
  isReady: boolean;
}

/** The worker processes of the queue workload. It kills and freezes them, and turns their output into histories. */
export class JobWorkers {
  /** How often each fault was injected. */
  readonly injected = new Map<WorkerFault, number>();
  readonly #sources = SourceTree.current();
  readonly #script = this.#sources.bundle(PROGRAM);
  readonly #all: Worker[] = [];
  readonly #blindPeriods: BlindPeriod[] = [];

  constructor(
    private readonly address: string,
    private readonly store: StoreName,
    private readonly history: JobHistory,
  ) {}

  /** Whether the workers lease their jobs. On the log-based store they own partitions. */
  get useLeases(): boolean {
    return this.#all.every(({ process, isReady }) => !isReady || process.lines.includes('ready leases'));
  }

  /** Describes the workers that exited by themselves. */
  get crashes(): string[] {
    const exited = this.#all.filter(({ process, isReady }) => isReady && process.child.exitCode !== null);
    return exited.map(({ name, process }) => `${name} exited:\n${process.lines.slice(-20).join('\n')}`);
  }

  async start(): Promise<void> {
    for (let count = 0; count < WORKERS; count++) await this.#startOne();
  }

  /** Injects one fault at a time for `durationMs`. Afterwards every worker is running. */
  async injectFaults(random: RandomInt, durationMs: number): Promise<void> {
    const lastStartMs = machineMs() + durationMs - LEASE_MS - BETWEEN_FAULTS_MS;
    for (let index = 0; machineMs() < lastStartMs; index++) {
      await sleep(random(BETWEEN_FAULTS_MS));
      const fault = FAULTS[index % FAULTS.length]!;
      const running = this.#all.filter(({ isReady, killedAtMs }) => isReady && killedAtMs === Infinity);
      const worker = running[random(WORKERS)]!;
      if (fault === 'kill') await this.#replace(worker);
      else await this.#freeze(worker, random(LEASE_MS / 2) + (fault === 'long-freeze' ? LEASE_MS : 0));
      this.injected.set(fault, (this.injected.get(fault) ?? 0) + 1);
    }
  }

  /** Adds the new output of the workers to the job history, and returns their runs. */
  collect(): LeaseHistory {
    for (const worker of this.#all) {
      for (const line of worker.process.lines.slice(worker.readLines)) {
        if (line.startsWith('event ')) this.#apply(worker, JSON.parse(line.slice('event '.length)) as WorkerEvent);
      }
      worker.readLines = worker.process.lines.length;
    }
    const runs = this.#all.flatMap(({ runs: own, killedAtMs }) =>
      own.map(({ run }) => ({ ...run, endMs: Math.min(run.endMs, killedAtMs) })),
    );
    return { runs: runs.sort((left, right) => left.startMs - right.startMs), blindPeriods: this.#blindPeriods };
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map(({ process }) => process.kill()));
    this.#sources.close();
  }

  #apply({ name: worker, runs }: Worker, event: WorkerEvent): void {
    if (event.kind === 'start') {
      const { value, offset, atMs: startMs } = event;
      const attempt: Attempt = {
        value,
        worker,
        number: event.attempt,
        concurrentWorker: undefined,
        outcome: 'running',
      };
      const run = { value, key: keyOf(value), offset, worker, startMs, endMs: Infinity, finishedMs: Infinity };
      runs[event.run] = { attempt, run };
      this.history.attempts.push(attempt);
      return;
    }
    const { attempt, run } = runs[event.run]!;
    run.endMs = Math.min(run.endMs, event.atMs);
    if (event.kind === 'aborted') return;
    attempt.outcome = event.kind;
    if (event.kind === 'done' || attempt.number >= MAX_ATTEMPTS) run.finishedMs = event.atMs;
  }

  /**
   * A start fails while the cluster is unavailable, so it is repeated, as under a supervisor. A process that fails to
   * start is recorded too, because one of its handlers may already have completed jobs.
   */
  async #startOne(): Promise<void> {
    const script = await this.#script;
    const spawn = (): Promise<TestProcess> =>
      startProcess(script, [this.address, this.store], {}, (process) => this.#add(process));
    const started = await until('a worker has started', spawn, START_TIMEOUT_MS);
    this.#all.find(({ process }) => process === started)!.isReady = true;
  }

  #add(process: TestProcess): void {
    const name = `worker-${this.#all.length + 1}`;
    const worker: Worker = { name, process, runs: [], readLines: 0, killedAtMs: Infinity, isReady: false };
    this.#all.push(worker);
    process.child.once('exit', () => {
      if (!worker.isReady) worker.killedAtMs = machineMs();
    });
  }

  async #replace(worker: Worker): Promise<void> {
    worker.killedAtMs = machineMs();
    await worker.process.kill();
    await this.#startOne();
  }

  /** SIGSTOP can fall between the check of a lease and the handler's first line, so a start is excused too. */
  async #freeze({ name, process: { child } }: Worker, ms: number): Promise<void> {
    const fromMs = machineMs();
    child.kill('SIGSTOP');
    await sleep(ms);
    child.kill('SIGCONT');
    this.#blindPeriods.push({ worker: name, fromMs, toMs: machineMs() + THAW_MS, mayStart: true });
  }
}
