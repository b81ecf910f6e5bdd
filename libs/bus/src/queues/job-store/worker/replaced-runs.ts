import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { Delivery } from '../../../core/engine.js';
import type { EngineQueue } from '../../../core/port/job-store.js';
import type { LeasedJob } from './leased-job.js';

const CHECK_MS = 1_000;

interface ReplacedRunsDependencies extends Pick<BusContext, 'clock' | 'logger'> {
  readonly stored: EngineQueue;
  readonly hasTimedOut: (delivery: Delivery) => boolean;
  /** Ends a lease while its handler continues. */
  readonly release: (job: LeasedJob) => Promise<void>;
}

interface RevokedRun {
  readonly job: LeasedJob;
  readonly id: string;
  /** The offset of a replacement that has a key, so that its payload is read only once. */
  keyedOffset?: number;
}

/**
 * A store holds a replacement until the lease of the replaced run has ended. This ends that lease once the run has passed
 * its `timeoutMs`, unless one of the two jobs has a key.
 */
export class ReplacedRuns {
  readonly #seen = new WeakSet<LeasedJob>();
  readonly #timers = new Set<Timer>();
  #isStopped = false;

  constructor(private readonly deps: ReplacedRunsDependencies) {}

  /** Call for a job that was cancelled or replaced. The store does not report which. */
  watch(job: LeasedJob): void {
    if (job.id === undefined || job.key !== null || this.#seen.has(job)) return;
    this.#seen.add(job);
    this.#checkLater({ job, id: job.id });
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.cancel();
  }

  #checkLater(run: RevokedRun): void {
    if (this.#isStopped || !run.job.hasStarted || run.job.isSettling) return;
    const timer = this.deps.clock.after(CHECK_MS, () => {
      this.#timers.delete(timer);
      this.#check(run).catch(() => this.#checkLater(run)); // The renewals report an outage.
    });
    this.#timers.add(timer);
  }

  async #check(run: RevokedRun): Promise<void> {
    const { stored, hasTimedOut, release, logger } = this.deps;
    const { job, id } = run;
    if (!hasTimedOut(job.delivery)) return this.#checkLater(run);
    const next = await stored.lookup(id);
    if (next?.state !== 'waiting' && next?.state !== 'delayed') return;
    if (next.state === 'delayed' || next.offset === run.keyedOffset) return this.#checkLater(run);
    const record = (await stored.lookup(id, { withRecord: true }))?.record;
    if (record?.key !== null) {
      run.keyedOffset = next.offset;
      return this.#checkLater(run);
    }
    if (this.#isStopped || job.isSettling) return;
    await release(job);
    const line = 'a replaced job is still running after its timeoutMs, so its replacement may run beside it';
    logger.warn(`work ${job.delivery.channel}: ${line}; the handler must observe message.signal`, { jobId: id });
  }
}
