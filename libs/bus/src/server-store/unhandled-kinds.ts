import type { Clock } from '@trunkline/kernel';
import type { SubscriptionStatus } from '../core/engine.js';
import type { StoredQueue } from '../core/job-store.js';
import type { HandledKinds } from '../queues/queue-store.js';

/** A job that has waited less may be on its way to another process. */
const WAITED_MS = 1_000;
const CHECK_MS = 2_000;
/** For a worker without kinds, whose queue most likely has none either. */
const RARE_CHECK_MS = 30_000;
/** Jobs that no process takes become the oldest ones, so a short page finds them. */
const LISTED_JOBS = 100;
const NAMED_KINDS_MAX = 5;

/**
 * Finds the waiting jobs for which a worker has no handler. It has no timer: reading the worker's status starts a check,
 * and a later read gets the result.
 */
export class UnhandledKinds {
  #waiting: readonly string[] = [];
  #checkedMs: number;

  constructor(
    private readonly clock: Clock,
    private readonly stored: StoredQueue,
    private readonly handled: HandledKinds,
  ) {
    this.#checkedMs = clock.monotonicMs();
  }

  /** For health. Undefined if no such job is known. */
  notice({ state, inFlight }: SubscriptionStatus, concurrency: number): string | undefined {
    const { names } = this.handled;
    const unhandled = this.#waiting.filter((kind) => !names.includes(kind));
    const expectsKinds = unhandled.length > 0 || names.some((name) => name !== '');
    const elapsedMs = this.clock.monotonicMs() - this.#checkedMs;
    // A list costs the server a scan, which a saturated worker without kinds must not pay for.
    const isDue = expectsKinds ? elapsedMs >= CHECK_MS : elapsedMs >= RARE_CHECK_MS && inFlight < concurrency;
    if (isDue && state === 'running') void this.#check();
    if (unhandled.length === 0) return undefined;
    const named = unhandled.slice(0, NAMED_KINDS_MAX).map((kind) => (kind === '' ? '(none)' : JSON.stringify(kind)));
    if (unhandled.length > NAMED_KINDS_MAX) named.push(`and ${unhandled.length - NAMED_KINDS_MAX} more`);
    return `jobs are waiting whose kind has no handler in this process: ${named.join(', ')}`;
  }

  async #check(): Promise<void> {
    this.#checkedMs = Infinity;
    try {
      const { oldestWaitingMs } = await this.stored.stats();
      const query = { order: 'oldest', state: 'waiting', limit: LISTED_JOBS } as const;
      const jobs = oldestWaitingMs < WAITED_MS ? [] : (await this.stored.list(query)).jobs;
      this.#waiting = [...new Set(jobs.map(({ kind }) => kind))];
    } catch {
      // The worker's claims report an outage.
    }
    this.#checkedMs = this.clock.monotonicMs();
  }
}
