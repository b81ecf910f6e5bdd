import type { Delivery, Message } from '@trunkline/bus';
import type { Attempt } from '../../e2e/cluster/job-history.js';
import type { LeasedRun } from '../../e2e/cluster/lease-history.js';
import { BusProcess, SESSION_TIMEOUT_MS } from '../system/bus-process.js';
import type { SimHost } from '../system/host.js';
import { ATTEMPTS, type JobLedger, trackedJobs, untrackedJobs } from './job-ledger.js';

export const LEASE_MS = SESSION_TIMEOUT_MS;

/** A process that runs leased jobs and records every run. Some jobs outlast a lease, some fail once, some always. */
export class LeasingWorker extends BusProcess {
  constructor(
    host: SimHost,
    private readonly ledger: JobLedger,
  ) {
    super(
      host,
      'workers',
      (bus) => {
        if (ledger.isTracked) bus.work(trackedJobs, (value, message) => this.#work(value, message));
        else bus.work(untrackedJobs, async (value, message) => void (await this.#work(value, message)));
      },
      { jobStore: false },
    );
  }

  get isFrozen(): boolean {
    return this.host.network.machine(this.host.name).isPaused;
  }

  /** With `resetsConnections` the process is killed; without, its machine loses power. */
  crash(resetsConnections: boolean): void {
    const { host, ledger } = this;
    host.crash(resetsConnections);
    for (const run of ledger.runs) if (run.worker === host.name) run.endMs = Math.min(run.endMs, host.nowMs);
  }

  freeze(ms: number): void {
    const { name, nowMs } = this.host;
    if (this.isFrozen) return;
    this.ledger.blindPeriods.push({ worker: name, fromMs: nowMs, toMs: nowMs + ms + 0.01, mayStart: false });
    void this.host.blockEventLoop(ms);
  }

  async #work(value: number, message: Message): Promise<number> {
    const { host, ledger } = this;
    const { sim, name: worker } = host;
    // `message.attempt` also counts interruptions, which the retry policy does not.
    const { crashes = 0, failures } = Reflect.get(message, 'delivery') as Delivery;
    const number = (failures?.count ?? 0) + 1;
    const attempt: Attempt = { value, worker, number, concurrentWorker: undefined, outcome: 'running' };
    ledger.history.attempts.push(attempt);
    if (crashes > 0) sim.recordFault('job redelivered after a lost lease', `${value}`);
    const run = this.#startRun(value, message);
    // A freeze in the middle of a burst catches the worker with prefetched jobs, at about the end of their leases.
    if (!ledger.isRecovering && sim.random.chance(1)) this.freeze(LEASE_MS * 0.7 + sim.random.below(LEASE_MS / 2));
    await host.pause(this.#durationMs());
    run.endMs = Math.min(run.endMs, host.nowMs);
    const fails = ledger.history.jobs[value]!.alwaysFails || (number === 1 && value % 7 === 3);
    attempt.outcome = fails ? 'failed' : 'done';
    if (!fails || number >= ATTEMPTS) run.finishedMs = host.nowMs;
    sim.trace(`${worker}: job ${value} ${attempt.outcome} in attempt ${number}`);
    if (fails) throw new Error(`job ${value} fails`);
    if (run.endMs - run.startMs > LEASE_MS) sim.recordFault('job longer than its lease', `${value}`);
    return -value;
  }

  #startRun(value: number, { key, partition, offset, signal }: Message): LeasedRun {
    const { host } = this;
    const run = { value, key, offset, worker: host.name, startMs: host.nowMs, endMs: Infinity, finishedMs: Infinity };
    this.ledger.runs.push(run);
    host.sim.trace(`${host.name}: job ${value} starts, with key ${key} at ${partition}/${offset}`);
    signal.addEventListener('abort', () => {
      if (run.endMs < Infinity) return;
      run.endMs = host.nowMs;
      host.sim.recordFault('running job aborted', `${value} on ${host.name}`);
    });
    return run;
  }

  /** Short jobs make the worker fetch ahead, and long ones hold their leases through faults. */
  #durationMs(): number {
    const { random } = this.host.sim;
    if (this.ledger.isRecovering || random.chance(85)) return random.below(4);
    return random.below(random.chance(35) ? 3 * LEASE_MS : 500);
  }
}
