import type { Clock, Timer } from '@trunkline/kernel';
import type { IdleRun } from '../request-context.js';

/** What the reporter needs of its push session. */
export interface IdleReporterOwner {
  /** Whether this subscription could start a run now. */
  mayRun(id: number): boolean;
  report(ids: readonly number[]): void;
}

/**
 * Replaces the empty responses of a connection's idle subscriptions with one frame that lists them. Each is listed at
 * every multiple of its interval, so subscriptions share a frame, and all connections share a wake-up of the broker.
 */
export class IdleReporter {
  readonly #runs = new Map<number, { readonly run: IdleRun; dueMs: number }>();
  #timer: Timer | undefined;
  #timerDueMs = Infinity;

  constructor(
    private readonly clock: Clock,
    private readonly owner: IdleReporterOwner,
  ) {}

  add(id: number, run: IdleRun): void {
    const dueMs = nextMultiple(this.clock.monotonicMs(), run.intervalMs);
    this.#runs.set(id, { run, dueMs });
    this.#wakeAt(dueMs);
  }

  remove(id: number): void {
    this.#runs.delete(id);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #wakeAt(dueMs: number): void {
    if (dueMs >= this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    this.#timer = this.clock.after(Math.max(0, Math.ceil(dueMs - this.clock.monotonicMs())), () => this.#report());
  }

  #report(): void {
    const nowMs = Math.max(this.clock.monotonicMs(), this.#timerDueMs); // A timer may fire slightly early.
    const ids: number[] = [];
    let nextMs = Infinity;
    for (const [id, idle] of this.#runs) {
      const { run } = idle;
      if (idle.dueMs <= nowMs) {
        if (!this.owner.mayRun(id) || !run.isIdle()) {
          this.#runs.delete(id);
          run.respond();
          continue;
        }
        ids.push(id);
        idle.dueMs = nextMultiple(nowMs, run.intervalMs);
      }
      nextMs = Math.min(nextMs, idle.dueMs);
    }
    this.#timerDueMs = Infinity;
    this.#wakeAt(nextMs);
    if (ids.length > 0) this.owner.report(ids);
  }
}

function nextMultiple(afterMs: number, intervalMs: number): number {
  return (Math.floor(afterMs / intervalMs) + 1) * intervalMs;
}
