import { type Message, queue, text } from '@trunkline/bus';
import { NoResponseError, SimClient } from '../broker/node.js';
import { BusProcess, SESSION_TIMEOUT_MS } from './bus-process.js';
import { SimHost } from './host.js';
import { committedOffsets, partitionCount, readLog } from './raw-requests.js';
import type { SystemEnvironment, Workload } from './workload.js';

const reports = queue('reports', text(), { partitions: 1, sharing: 'partitions' });
const GROUP = 'reports.workers';
const DEAD_LETTERS = `${GROUP}.dead`;
const BLOCKING_JOB = 'blocking:0';

/**
 * A queue with one job that blocks its worker's event loop past the session timeout every time it runs.
 *
 * Each worker may lose that job once, and every redelivery must be logged. All jobs must be done, and none of them may be
 * dead-lettered.
 */
export class BlockingJobWorkload implements Workload {
  readonly #violations: string[] = [];
  readonly #producer: BusProcess;
  readonly #workers: readonly BusProcess[];
  readonly #acknowledged = new Set<string>();
  readonly #done = new Set<string>();
  /** The runs of the blocking job: the attempt of each, and the number of warnings logged before it. */
  readonly #runs: { readonly attempt: number; readonly warnings: number }[] = [];
  #isBlockingJobSent = false;
  readonly #client: SimClient;
  #isReadingOffset = false;
  #committedOffset = -1;
  #inFlight = 0;
  #nextJob = 0;

  constructor(private readonly env: SystemEnvironment) {
    const { sim, network } = env;
    this.#client = new SimClient(env.node);
    this.#producer = new BusProcess(new SimHost(sim, network, 'reporter'), 'reporters', (bus) =>
      bus.declare([reports]),
    );
    this.#workers = Array.from({ length: 1 + sim.random.below(2) }, (_, index) => {
      const host = new SimHost(sim, network, `report-worker${index}`);
      return new BusProcess(host, 'workers', (bus) => {
        bus.work(reports, (job, message) => this.#run(host, job, message));
      });
    });
  }

  get hosts(): readonly SimHost[] {
    return this.#processes.map(({ host }) => host);
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  get handledCount(): number {
    return this.#done.size;
  }

  async setUp(): Promise<void> {
    while (this.#processes.some(({ bus }) => bus === undefined)) await this.#producer.host.pause(20);
  }

  act(): void {
    if (this.env.sim.random.chance(30)) this.#enqueue(`report:${this.#nextJob++}`);
  }

  async injectFault(): Promise<void> {
    if (!this.#isBlockingJobSent) this.#enqueue(BLOCKING_JOB);
    this.#isBlockingJobSent = true;
  }

  poll(): void {
    if (this.#isReadingOffset || !this.env.node.up) return;
    this.#isReadingOffset = true;
    void committedOffsets(this.#client, GROUP, reports.name, 1)
      .then(
        (offsets) => (this.#committedOffset = offsets?.[0] ?? this.#committedOffset),
        (reason: unknown) =>
          reason instanceof NoResponseError || this.#violations.push(`cannot read offsets: ${String(reason)}`),
      )
      .finally(() => (this.#isReadingOffset = false));
  }

  beginRecovery(): void {
    this.#enqueue(`report:${this.#nextJob++}`);
  }

  pendingWork(): string[] {
    const left = [...this.#acknowledged].filter((job) => job !== BLOCKING_JOB && !this.#done.has(job));
    return [
      ...(this.#inFlight > 0 ? ['the producer has jobs in flight'] : []),
      ...(left.length > 0 ? [`${left.length} jobs are not done, including ${left[0]}`] : []),
      // The queue has one partition, and every acknowledged job takes one offset.
      ...(this.#committedOffset < this.#acknowledged.size ? ['the workers have not committed every job'] : []),
      ...this.#processes.flatMap((process) => process.healthProblems()),
    ];
  }

  async check(client: SimClient): Promise<void> {
    const hasDeadLetters = (await partitionCount(client, DEAD_LETTERS)) > 0;
    const dead = hasDeadLetters ? (await readLog(client, DEAD_LETTERS, 0)).map(({ value }) => value) : [];
    for (const job of dead) this.#violations.push(`${job} was dead-lettered`);
    if (this.#acknowledged.has(BLOCKING_JOB) && !this.#done.has(BLOCKING_JOB))
      this.#violations.push('the blocking job is not done');
  }

  takeViolations(): string[] {
    return [...this.#violations.splice(0), ...this.#processes.flatMap(({ violations }) => violations.splice(0))];
  }

  end(): void {
    for (const host of this.hosts) if (host.alive) host.crash(true);
  }

  get #processes(): readonly BusProcess[] {
    return [this.#producer, ...this.#workers];
  }

  #enqueue(job: string): void {
    const { sim } = this.env;
    this.#inFlight += 1;
    void this.#producer
      .bus!.enqueue(reports, job)
      .then(
        () => void this.#acknowledged.add(job),
        (reason: unknown) => sim.trace(`${job} failed: ${String(reason)}`),
      )
      .finally(() => (this.#inFlight -= 1));
  }

  async #run(host: SimHost, job: string, { attempt }: Message): Promise<void> {
    const { sim } = this.env;
    sim.trace(`${host.name} starts ${job}, attempt ${attempt}`);
    if (job === BLOCKING_JOB) {
      this.#checkRedelivery(attempt);
      await host.blockEventLoop(SESSION_TIMEOUT_MS + 500 + sim.random.below(1_000));
    } else await host.pause(sim.random.below(8));
    this.#done.add(job);
  }

  #checkRedelivery(attempt: number): void {
    const { sim } = this.env;
    const previous = this.#runs.at(-1);
    this.#runs.push({ attempt, warnings: sim.warnings.length });
    if (previous === undefined) return;
    const prefix = `the blocking job ran with attempts ${this.#runs.map((run) => run.attempt).join(', ')}`;
    // The first run cannot be counted: the engine starts to record running jobs only after an interruption.
    const isFirstRedelivery = this.#runs.length === 2;
    if (attempt <= previous.attempt && !isFirstRedelivery)
      this.#violations.push(`${prefix}: a redelivery was not counted`);
    if (this.#runs.length > this.#workers.length + 1) this.#violations.push(`${prefix}: a worker lost it twice`);
    if (!sim.hasWarning('redeliver', previous.warnings))
      this.#violations.push(`${prefix}: a redelivery was not logged`);
  }
}
