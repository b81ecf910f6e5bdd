import { type Clock, asError } from '@trunkline/kernel';

/** A check that has run for this long counts as failed, although it may still complete. */
export const OVERDUE_MS = 6_000;
/** An older result is not shown, for example to the first viewer after a break. */
const RESULT_AGE_MAX_MS = 30_000;

/** The latest result of a check. Without `value` and `error`, it is still running for the first time. */
export interface Reading<T> {
  readonly value?: T;
  readonly error?: string;
}

/** Runs one check at a time and keeps its result, so that a slow or failing check does not hold up the others. */
export class Probe<T> {
  #reading: Reading<T> = {};
  #finishedAtMs = -Infinity;
  #running: { readonly startedAtMs: number; readonly done: Promise<void> } | undefined;

  constructor(private readonly clock: Clock) {}

  get reading(): Reading<T> {
    const nowMs = this.clock.monotonicMs();
    if (this.#running !== undefined && nowMs - this.#running.startedAtMs >= OVERDUE_MS) {
      return { error: `no response within ${OVERDUE_MS / 1_000} seconds` };
    }
    return nowMs - this.#finishedAtMs > RESULT_AGE_MAX_MS ? {} : this.#reading;
  }

  /** Runs `check` unless it is running. Resolves when the run in progress ends, and never rejects. */
  refresh(check: () => Promise<T>): Promise<void> {
    return (this.#running ??= { startedAtMs: this.clock.monotonicMs(), done: this.#run(check) }).done;
  }

  async #run(check: () => Promise<T>): Promise<void> {
    this.#reading = await Promise.resolve()
      .then(check)
      .then(
        (value) => ({ value }),
        (reason: unknown) => ({ error: asError(reason).message }),
      );
    this.#finishedAtMs = this.clock.monotonicMs();
    this.#running = undefined;
  }
}
