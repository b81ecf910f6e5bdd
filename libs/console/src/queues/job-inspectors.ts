import { TrunklineError } from '@trunkline/bus/engine';
import { JobInspector } from '@trunkline/bus/internal';
import type { Timer } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';

/** The jobs of one queue, and of all queues together, that the console keeps in memory. */
const JOBS_MAX = 200_000;
const QUEUES_MAX = 16;
/** The state of a queue is released when it has not been requested for this long. */
const IDLE_MS = 120_000;
/** A queue that exceeded the limit is not loaded again for this long. */
const TOO_LARGE_MS = 30_000;

interface Held {
  readonly inspector: JobInspector;
  readonly timer: Timer;
  readonly isTooLarge: boolean;
}

/** The state of the tracked queues that someone is looking at. The least recently used ones are released first. */
export class JobInspectors {
  readonly #held = new Map<string, Held>();

  constructor(
    private readonly context: Pick<ConsoleContext, 'engine' | 'clock' | 'signal'>,
    private readonly maxJobs = JOBS_MAX,
  ) {
    const evictAll = (): void => [...this.#held.keys()].forEach((queue) => this.#evict(queue));
    context.signal.addEventListener('abort', evictAll, { once: true });
  }

  /** The current state of a tracked queue. */
  async of(queue: string): Promise<JobInspector> {
    const held = this.#held.get(queue);
    if (held?.isTooLarge === true) throw this.#tooLarge(queue);
    const inspector = held?.inspector ?? new JobInspector(this.context, queue, this.maxJobs);
    this.#hold(inspector, false);
    try {
      await inspector.refresh();
    } catch (reason) {
      if (!(reason instanceof TrunklineError && reason.code === 'OVERLOADED')) throw reason;
      this.#hold(inspector, true);
      throw this.#tooLarge(queue);
    }
    for (const other of this.#held.keys()) {
      const jobs = [...this.#held.values()].reduce((total, each) => total + each.inspector.size, 0);
      if (jobs <= this.maxJobs && this.#held.size <= QUEUES_MAX) break;
      if (other !== queue) this.#evict(other);
    }
    return inspector;
  }

  #hold(inspector: JobInspector, isTooLarge: boolean): void {
    const { clock, signal } = this.context;
    this.#evict(inspector.queue);
    if (signal.aborted) return;
    const timer = clock.after(isTooLarge ? TOO_LARGE_MS : IDLE_MS, () => this.#evict(inspector.queue));
    this.#held.set(inspector.queue, { inspector, timer, isTooLarge });
  }

  #evict(queue: string): void {
    this.#held.get(queue)?.timer.cancel();
    this.#held.delete(queue);
  }

  #tooLarge(queue: string): HttpError {
    const limit = `The console loads at most ${this.maxJobs.toLocaleString('en-US')} jobs, and ${queue} has more.`;
    return new HttpError(422, `${limit} The "trunkline jobs" commands have no such limit.`);
  }
}
