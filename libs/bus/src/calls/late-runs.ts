import { isFirstWithin } from '@trunkline/kernel';
import type { BusContext } from '../core/context.js';

/** So many late runs in a row show an overload, and not a few slow requests. */
const LATE_IN_A_ROW = 8;
const WARN_EVERY_MS = 60_000;
/** A caller's timeout cancels a request just before the responder's own deadline, which counts from its arrival. */
const CANCELLATION_LEAD_SHARE = 0.05;

/** One run of a responder. */
export interface TimedRun {
  /** On the monotonic clock. */
  readonly startedMs: number;
  /** The time that was left until the request's deadline when the run started. */
  readonly allowedMs: number;
}

/**
 * Detects a responder whose runs end after their callers have given up, and suggests a `concurrency`. That happens when
 * its slots outnumber what its pool can serve: requests then queue inside the handler, where no router can shed them.
 */
export class LateRuns {
  /** For health: the latest warning, until a run ends in time. */
  notice: string | undefined;
  #running = 0;
  /** The late runs in a row that have not been reported yet, each with the number that were running when it ended. */
  #late: { readonly runMs: number; readonly running: number }[] = [];
  /**
   * An estimate of the callers' timeout: the largest `allowedMs` among the consecutive late runs. A request carries only
   * the time that remains of its timeout.
   */
  #timeoutMs = 0;

  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'logger'>,
    private readonly call: string,
    private readonly concurrency: number,
  ) {}

  /** Pass the result to {@link ended} when the run gives up its slot. */
  started(allowedMs: number): TimedRun {
    this.#running += 1;
    return { startedMs: this.deps.clock.monotonicMs(), allowedMs };
  }

  ended({ startedMs, allowedMs }: TimedRun, isAborted: boolean): void {
    const running = this.#running--;
    const runMs = this.deps.clock.monotonicMs() - startedMs;
    const isLate = runMs >= allowedMs * (isAborted ? 1 - CANCELLATION_LEAD_SHARE : 1);
    this.#timeoutMs = isLate ? Math.max(this.#timeoutMs, allowedMs) : 0;
    if (!isLate) this.notice = undefined;
    if (isLate && running > this.concurrency / 2) this.#late.push({ runMs, running });
    else if (this.#late.length > 0) this.#late = [];
    if (this.#late.length === LATE_IN_A_ROW) this.#report();
  }

  #report(): void {
    const late = this.#late.splice(0);
    const running = Math.max(...late.map((run) => run.running));
    const runMs = late.reduce((sum, run) => sum + run.runMs, 0) / late.length;
    // Behind a full pool, the run time grows with the running requests. With this many, a run takes half the timeout.
    const advised = Math.max(1, Math.round((running * this.#timeoutMs) / 2 / runMs));
    const facts = `${running} running, ${duration(runMs)} each, timeout ${duration(this.#timeoutMs)}`;
    const advice = `If they wait for a pool or another call, set \`concurrency\` to about ${advised}.`;
    this.notice = `runs end after their callers have given up (${facts}). ${advice}`;
    if (isFirstWithin(this, this.deps.clock, WARN_EVERY_MS)) this.deps.logger.warn(`${this.call}: ${this.notice}`);
  }
}

function duration(ms: number): string {
  return ms < 950 ? `${Math.round(ms)} ms` : `${Math.round(ms / 100) / 10} s`;
}
