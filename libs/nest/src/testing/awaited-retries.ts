import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineQueue } from '@trunkline/bus/engine';
import type { ActivityTracker } from './activity-tracker.js';
import type { TestTime } from './test-time.js';

/** After this much real time without activity, the test is taken to be blocked on the job. */
const BLOCKED_AFTER_MS = 200;

/**
 * Advances the virtual clock through the retries of a job that the test is waiting for, which would otherwise never
 * finish. A test that moves the clock itself is left alone, and so is a delayed job.
 */
export class AwaitedRetries {
  readonly #waits = new Set<{ readonly queue: EngineQueue; readonly id: string }>();
  readonly #views = new WeakMap<EngineQueue, EngineQueue>();
  #isPolling = false;

  constructor(
    private readonly time: TestTime,
    private readonly activity: ActivityTracker,
  ) {}

  /** Returns a view of the queue that reports each wait for a job. */
  observe(queue: EngineQueue): EngineQueue {
    const waits: Pick<EngineQueue, 'finished' | 'watch'> = {
      finished: (id, signal) => this.#during(queue, id, queue.finished(id, signal)),
      watch: (id, seen, signal) => this.#during(queue, id, queue.watch(id, seen, signal)),
    };
    const get = (_: EngineQueue, name: string | symbol): unknown => {
      const member: unknown = Reflect.get(Object.hasOwn(waits, name) ? waits : queue, name);
      return typeof member === 'function' ? member.bind(queue) : member;
    };
    const view = this.#views.get(queue) ?? new Proxy(queue, { get });
    this.#views.set(queue, view);
    return view;
  }

  async #during<T>(queue: EngineQueue, id: string, waiting: Promise<T>): Promise<T> {
    const wait = { queue, id };
    this.#waits.add(wait);
    if (!this.#isPolling) void this.#poll();
    try {
      return await waiting;
    } finally {
      this.#waits.delete(wait);
    }
  }

  async #poll(): Promise<void> {
    const { time, activity } = this;
    this.#isPolling = true;
    while (this.#waits.size > 0) {
      const { events } = activity;
      const nowMs = time.nowMs();
      await sleep(BLOCKED_AFTER_MS);
      if (activity.events !== events || time.nowMs() !== nowMs) continue;
      await time.stepWhile(() => this.#hasRetry());
    }
    this.#isPolling = false;
  }

  async #hasRetry(): Promise<boolean> {
    if (this.activity.awaitsPermits) return this.#waits.size > 0;
    // If a lookup fails, the wait itself reports the error.
    const jobs = await Promise.all([...this.#waits].map(({ queue, id }) => queue.lookup(id).catch(() => undefined)));
    return jobs.some((job) => job?.state === 'retrying' && (job.retryAtMs ?? Infinity) > this.time.nowMs());
  }
}
