import { type Clock, asError } from '@trunkline/kernel';

/** A check that has run for this long counts as failed, although it may still complete. */
export const OVERDUE_MS = 6_000;
/** An older result is not shown, for example to the first viewer after a break. */
const RESULT_AGE_MAX_MS = 30_000;
/** A check waits this many times its last duration before it runs again, which bounds the load on the server. */
const IDLE_FACTOR = 4;
const IDLE_MAX_MS = 20_000;

/** The latest result of a check. Without `value` and `error`, it is still running for the first time. */
export interface Reading<T> {
  readonly value?: T;
  readonly error?: string;
}

/** Runs one check at a time and keeps its result, so that a slow or failing check does not hold up the others. */
export class Probe<T> {
  #reading: Reading<T> = {};
  #finishedAtMs = -Infinity;
  #dueAtMs = -Infinity;
  #running: { readonly startedAtMs: number; readonly done: Promise<void> } | undefined;

  constructor(private readonly clock: Clock) {}

  get reading(): Reading<T> {
    const nowMs = this.clock.monotonicMs();
    if (this.#running !== undefined && nowMs - this.#running.startedAtMs >= OVERDUE_MS) {
      return { error: `no response within ${OVERDUE_MS / 1_000} seconds` };
    }
    return nowMs - this.#finishedAtMs > RESULT_AGE_MAX_MS ? {} : this.#reading;
  }

  /** Runs `check` if it is due. Resolves when the run in progress ends, and never rejects. */
  refresh(check: () => Promise<T>): Promise<void> {
    const startedAtMs = this.clock.monotonicMs();
    if (startedAtMs >= this.#dueAtMs) this.#running ??= { startedAtMs, done: this.#run(check, startedAtMs) };
    return this.#running?.done ?? Promise.resolve();
  }

  async #run(check: () => Promise<T>, startedAtMs: number): Promise<void> {
    this.#reading = await Promise.resolve()
      .then(check)
      .then(
        (value) => ({ value }),
        (reason: unknown) => ({ error: asError(reason).message }),
      );
    this.#finishedAtMs = this.clock.monotonicMs();
    const idleMs = IDLE_FACTOR * (this.#finishedAtMs - startedAtMs);
    this.#dueAtMs = this.#finishedAtMs + (this.#reading.error === undefined ? Math.min(idleMs, IDLE_MAX_MS) : 0);
    this.#running = undefined;
  }
}
