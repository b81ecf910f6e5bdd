import type { Clock, Timer } from '@trunkline/kernel';

/** A timer of 1 ms may fire almost immediately, because Node counts whole milliseconds. */
const LINGER_MS = 2;

/**
 * Lets a queue's leases and settlements share the sync of the next job. A sender that awaits each job would otherwise
 * find their sync in progress, and wait for two.
 *
 * The journal lingers only while that pays: from when a job has arrived during such a sync, until a job takes longer to
 * arrive than a sync does. A sender that waits for each result therefore never causes it.
 */
export class JournalLinger {
  #expectsRecord = false;
  #hasRecord = false;
  #isWritingJournal = false;
  #writeStartedMs = 0;
  #writeMs = 0;
  #sinceMs = 0;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly onExpired: () => void,
  ) {}

  /** Notes a queued batch that must not linger. */
  recordQueued(): void {
    this.#hasRecord = true;
    if (this.#isWritingJournal) this.#expectsRecord = true;
    else if (this.#timer !== undefined) this.#expectsRecord = this.clock.monotonicMs() - this.#sinceMs <= this.#writeMs;
    this.stop();
  }

  /** Returns true if the queued batches should wait for a record or for `onExpired`. */
  start(): boolean {
    if (this.#hasRecord || !this.#expectsRecord) return false;
    if (this.#timer !== undefined) return true;
    this.#sinceMs = this.clock.monotonicMs();
    this.#timer = this.clock.after(LINGER_MS, this.#expire);
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Everything that was queued is being written and synced. */
  writeStarted(): void {
    this.#isWritingJournal = !this.#hasRecord;
    this.#hasRecord = false;
    this.#writeStartedMs = this.clock.monotonicMs();
    this.stop();
  }

  writeEnded(): void {
    this.#isWritingJournal = false;
    this.#writeMs = this.clock.monotonicMs() - this.#writeStartedMs;
  }

  readonly #expire = (): void => {
    this.#timer = undefined;
    this.#expectsRecord = false;
    this.onExpired();
  };
}
