import { type Delivery, type Message, every } from '@trunkline/bus';
import { BusProcess, SESSION_TIMEOUT_MS } from '../system/bus-process.js';
import type { SimHost } from '../system/host.js';
import { ATTEMPTS, PlainJobs, type Result, SCHEDULE, type StoreLedger, type StoreRun, TrackedJobs } from './ledger.js';

export const LEASE_MS = SESSION_TIMEOUT_MS;

/** The broker keeps a result of this size in a record of its own. */
const LARGE_RESULT = 'r'.repeat(300);

/** A process that works on both queues and the schedule, and records every run. */
export class StoreWorker extends BusProcess {
  constructor(
    host: SimHost,
    private readonly ledger: StoreLedger,
    private readonly onStart: (message: Message) => void,
    private readonly cutOff: (durationMs: number) => void,
  ) {
    super(host, 'workers', (bus) => {
      bus.work(PlainJobs, async ({ value }, message) => void (await this.#work(value, message)));
      bus.work(TrackedJobs, ({ value }, message) => this.#work(value, message));
      bus.schedule(SCHEDULE.name, every(SCHEDULE.everyMs), ({ atMs }, message) => this.#tick(atMs, message));
    });
  }

  get isFrozen(): boolean {
    return this.host.network.machine(this.host.name).isPaused;
  }

  /** With `resetsConnections` the process is killed; without, its machine loses power. */
  crash(resetsConnections: boolean): void {
    const { host, ledger } = this;
    host.crash(resetsConnections);
    for (const run of [...ledger.runs, ...ledger.ticks]) if (run.worker === host.name) this.#end(run);
  }

  freeze(ms: number): void {
    const { name, nowMs } = this.host;
    if (this.isFrozen) return;
    this.ledger.blindPeriods.push({ worker: name, fromMs: nowMs, toMs: nowMs + ms + 0.01, mayStart: false });
    void this.host.blockEventLoop(ms);
  }

  async #work(value: number, message: Message): Promise<Result> {
    const { host, ledger } = this;
    const { sim } = host;
    const job = ledger.jobs[value]!;
    // `message.attempt` also counts interruptions, which the retry policy does not.
    const { crashes = 0, failures } = Reflect.get(message, 'delivery') as Delivery;
    const attempt = (failures?.count ?? 0) + 1;
    if (crashes > 0) sim.recordFault('job redelivered after a lost lease', `${value}`);
    if (attempt > 1) sim.recordFault('job retried', `${value}`);
    if (job.dueAtMs !== undefined) sim.recordFault('delayed job started', `${value}`);
    if (message.key !== (job.key ?? null)) this.violations.push(`job ${value} has the key ${message.key}`);
    this.onStart(message);
    // Five lost leases in a row would make the job a poison message.
    const run = await this.#run(ledger.runs, value, message.key, message, crashes < 2);
    const fails = job.alwaysFails || (attempt === 1 && value % 7 === 3);
    if (!fails || attempt >= ATTEMPTS) run.finishedMs = host.nowMs;
    if (fails) throw new Error(`job ${value} fails`);
    if (run.endMs - run.startMs > LEASE_MS) sim.recordFault('job longer than its lease', `${value}`);
    return { value, token: run.token, padding: value % 4 === 0 ? LARGE_RESULT : '' };
  }

  async #tick(atMs: number, message: Message): Promise<void> {
    this.host.sim.recordFault('scheduled run', `${atMs}`);
    await this.#run(this.ledger.ticks, atMs, SCHEDULE.name, message, message.attempt === 1);
  }

  async #run(
    runs: StoreRun[],
    value: number,
    key: string | null,
    message: Message,
    mayBeSlow: boolean,
  ): Promise<StoreRun> {
    const { sim, name: worker, nowMs: startMs } = this.host;
    const { channel, partition, offset, signal, fencingToken: token = NaN } = message;
    const run = {
      value,
      key,
      offset,
      token,
      worker,
      startMs,
      endMs: Infinity,
      returnedMs: Infinity,
      finishedMs: Infinity,
    };
    runs.push(run);
    sim.trace(
      `${worker}: job ${value} starts, with key ${key} and token ${token} at ${channel}/${partition}/${offset}`,
    );
    signal.addEventListener('abort', () => {
      if (run.endMs < Infinity) return;
      run.endMs = sim.nowMs;
      const isRevoked = Reflect.get(signal.reason as Error, 'code') === 'JOB_CANCELLED';
      sim.recordFault(isRevoked ? 'running job revoked' : 'running job aborted', `${value} on ${worker}`);
    });
    const durationMs = this.#durationMs(mayBeSlow);
    // A random isolation rarely covers a whole lease of a running job.
    if (durationMs > LEASE_MS && offset % 4 === 0) this.cutOff(durationMs);
    await this.host.pause(durationMs);
    sim.trace(`${worker}: job ${value} returns`);
    this.#end(run);
    return run;
  }

  #end(run: StoreRun): void {
    run.endMs = Math.min(run.endMs, this.host.nowMs);
    run.returnedMs = Math.min(run.returnedMs, this.host.nowMs);
  }

  /** Short jobs make the worker fetch ahead, and long ones hold their leases through faults. */
  #durationMs(mayBeSlow: boolean): number {
    const { random } = this.host.sim;
    if (!mayBeSlow || this.ledger.isRecovering || random.chance(82)) return random.below(4);
    return random.below(random.chance(30) ? 2 * LEASE_MS : 500);
  }
}
