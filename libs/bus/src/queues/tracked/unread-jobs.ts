import type { Clock } from '@trunkline/kernel';
import { RESULT_GRACE_MS } from './job-retention.js';

const GENERATION_SIZE = 20_000;

interface UnreadJob<Outcome> {
  /** On the monotonic clock. */
  sentMs: number;
  /** The sends of this id whose outcome has not been read. */
  sends: number;
  outcome: Outcome | undefined;
}

/** The jobs that this process has just enqueued, and whose outcome it has not read. Retention must not hide those. */
export class UnreadJobs<Outcome = never> {
  #recent = new Map<string, UnreadJob<Outcome>>();
  #older = new Map<string, UnreadJob<Outcome>>();

  constructor(private readonly clock: Clock) {}

  add(id: string): void {
    const job = this.get(id) ?? { sentMs: 0, sends: 0, outcome: undefined };
    job.sentMs = this.clock.monotonicMs();
    job.sends += 1;
    if (this.#recent.size >= GENERATION_SIZE) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(id, job);
  }

  /** For a job that was added before its send. Its grace period starts now. */
  sent(id: string): void {
    const job = this.#find(id);
    if (job !== undefined) job.sentMs = this.clock.monotonicMs();
  }

  /** For a store that keeps no outcome for the sender. It ignores the jobs of other senders. */
  finished(id: string, outcome: Outcome): void {
    const job = this.#find(id);
    if (job !== undefined) job.outcome = outcome;
  }

  /** Undefined after the job's grace period. */
  get(id: string): UnreadJob<Outcome> | undefined {
    const job = this.#find(id);
    return job !== undefined && this.clock.monotonicMs() < job.sentMs + RESULT_GRACE_MS ? job : undefined;
  }

  /** One sender has read the outcome. Others may have enqueued the same id. */
  read(id: string): void {
    const job = this.#find(id);
    if (job === undefined) return;
    job.sends -= 1;
    if (job.sends === 0) this.delete(id);
  }

  delete(id: string): void {
    this.#recent.delete(id);
    this.#older.delete(id);
  }

  #find(id: string): UnreadJob<Outcome> | undefined {
    return this.#recent.get(id) ?? this.#older.get(id);
  }
}
