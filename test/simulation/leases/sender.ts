import { TrunklineError } from '@trunkline/bus';
import { BusProcess } from '../system/bus-process.js';
import type { SimHost } from '../system/host.js';
import { type JobLedger, trackedJobs, untrackedJobs } from './job-ledger.js';

const KEYS = 8;
const EXPECTED_ERRORS: readonly string[] = ['TIMED_OUT', 'ENGINE_UNAVAILABLE'];

/** A process that enqueues jobs. */
export class JobSender extends BusProcess {
  inFlight = 0;

  constructor(
    host: SimHost,
    private readonly ledger: JobLedger,
  ) {
    super(host, 'senders', (bus) => bus.declare([ledger.isTracked ? trackedJobs : untrackedJobs]), { jobStore: false });
  }

  /** Enqueues a few jobs with one key, or without a key, and does not wait for the results. */
  act(): void {
    if (this.bus === undefined) return;
    const { random } = this.host.sim;
    const options = random.chance(80) ? { key: `k${random.below(KEYS)}` } : {};
    for (let left = 1 + random.below(5); left > 0; left--) void this.#enqueue(options);
  }

  /** Compares the state of each accepted job of a tracked queue with what its handler did. */
  async wrongStates(): Promise<string[]> {
    const accepted = this.ledger.history.jobs.filter(({ isAccepted }) => isAccepted);
    const found = accepted.map(async ({ value, alwaysFails }) => {
      const job = this.bus!.job(trackedJobs, `${value}`);
      const state = (await job.status())?.state;
      if (state !== (alwaysFails ? 'failed' : 'completed')) return [`tracked job ${value} is ${state ?? 'unknown'}`];
      const result = alwaysFails ? -value : await job.result();
      return result + value === 0 ? [] : [`tracked job ${value} has the result ${result}`];
    });
    return (await Promise.all(found)).flat();
  }

  async #enqueue(options: { readonly key?: string }): Promise<void> {
    const { ledger, bus } = this;
    const job = ledger.addJob();
    this.inFlight += 1;
    try {
      if (ledger.isTracked) await bus!.enqueue(trackedJobs, job.value, { ...options, id: `${job.value}` });
      else await bus!.enqueue(untrackedJobs, job.value, options);
      job.isAccepted = true;
    } catch (reason) {
      this.host.sim.trace(`job ${job.value} is not accepted: ${String(reason)}`);
      if (!(reason instanceof TrunklineError) || !EXPECTED_ERRORS.includes(reason.code))
        this.violations.push(`enqueueing job ${job.value} failed with ${String(reason)}`);
    } finally {
      this.inFlight -= 1;
    }
  }
}
