import type { BusContext } from '../../../core/context.js';
import type { HandlerHealth } from '../../../core/monitoring/health.js';

/** A run counts as hung once it has caused this many skips, and this long after the first. */
const HUNG = { skips: 2, afterMs: 300_000 };

/** Counts, logs and reports the times that a schedule skips because its previous run is still in progress. */
export class SkippedRuns {
  #total = 0;
  /** The skips that the run in progress has caused. */
  #current: { count: number; readonly sinceMs: number } | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'logger'>,
    private readonly handlerName: string,
  ) {}

  get notice(): string | undefined {
    if (this.#current === undefined) return undefined;
    const { count } = this.#current;
    return `a run is still in progress, so ${count} scheduled ${count === 1 ? 'time was' : 'times were'} skipped`;
  }

  /** For health: describes a run that is hung. */
  readonly problem = (): string | undefined => {
    if (this.#current === undefined) return undefined;
    const { count, sinceMs } = this.#current;
    if (count < HUNG.skips || this.deps.clock.monotonicMs() - sinceMs < HUNG.afterMs) return undefined;
    return `a run is still in progress after ${count} scheduled times were skipped; set timeoutMs to abort such a run, or to allow for it`;
  };

  /**
   * Records a skipped time. Of the skips that one run causes, the first, second, fourth, eighth and so on are logged.
   */
  add(atMs: number): void {
    const current = (this.#current ??= { count: 0, sinceMs: this.deps.clock.monotonicMs() });
    this.#total += 1;
    current.count += 1;
    if (!Number.isInteger(Math.log2(current.count))) return;
    const text = `skipped the run of ${new Date(atMs).toISOString()}, because the previous run is still in progress`;
    this.deps.logger.warn(`${this.handlerName}: ${text}; timeoutMs limits a run`, { skippedInARow: current.count });
  }

  /** Call when a run of the schedule ends. */
  runEnded(): void {
    this.#current = undefined;
  }

  /** The schedule's part of its health. A run counts as stalled from the first skip that it causes. */
  health(): Pick<HandlerHealth, 'skipped'> & Partial<Pick<HandlerHealth, 'stalledMs'>> {
    const stall = this.#current && { stalledMs: Math.round(this.deps.clock.monotonicMs() - this.#current.sinceMs) };
    return { skipped: this.#total, ...stall };
  }
}
