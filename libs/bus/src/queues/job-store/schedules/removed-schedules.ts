import { JOB_LIMITS } from '@trunkline/job-store';
import type { Timer } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { EngineQueue } from '../../../core/port/job-store.js';
import type { StoreClock } from '../store-clock.js';

/** Until then, the schedule may belong to a stopped process of the service, which is owed a late run. */
const ABANDONED_DAYS = 7;
const ABANDONED_MS = ABANDONED_DAYS * 86_400_000;
/** By then this process has registered all its schedules. */
const FIRST_CHECK_MS = 5_000;
const CHECK_MS = 3_600_000;

interface Dependencies extends Pick<BusContext, 'logger'> {
  readonly channel: string;
  readonly stored: EngineQueue;
  readonly storeClock: StoreClock;
}

/** Cancels the last tick of each schedule that a deploy has removed or renamed, which would wait indefinitely. */
export class RemovedSchedules {
  readonly #running = new Set<string>();
  #timer: Timer | undefined;

  constructor(private readonly deps: Dependencies) {}

  /** Registers a schedule of this process. Returns a function that undoes that. */
  keep(name: string): () => void {
    this.#running.add(name);
    this.#checkAfter(FIRST_CHECK_MS);
    return () => {
      this.#running.delete(name);
      if (this.#running.size === 0) this.#timer?.cancel();
    };
  }

  #checkAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.deps.storeClock.after(delayMs, () => {
      this.#checkAfter(CHECK_MS);
      this.#cancelTicks().catch(() => {}); // The claims of the running schedules report an outage.
    });
  }

  async #cancelTicks(): Promise<void> {
    const { channel, stored, storeClock, logger } = this.deps;
    const running = new Set(this.#running);
    if ((await stored.stats()).oldestWaitingMs < ABANDONED_MS) return;
    await storeClock.sync(0);
    const { jobs } = await stored.list({ order: 'oldest', state: 'waiting', limit: JOB_LIMITS.pageSizeMax });
    for (const { id, kind, dueAtMs, enqueuedAtMs } of jobs) {
      const waitedMs = storeClock.nowMs() - Math.max(dueAtMs, enqueuedAtMs);
      if (id === undefined || running.has(kind) || waitedMs < ABANDONED_MS) continue;
      if (!(await stored.change(id, 'cancel'))) continue;
      const reason = `no process has run it for ${ABANDONED_DAYS} days`;
      logger.warn(`${channel}: removed the schedule ${JSON.stringify(kind)}, because ${reason}`);
    }
  }
}
