import { type Routing, apiKeyOf } from './routing.js';
import type { Scheduler } from './scheduler.js';

/** While the scheduler is busy, a connection may still use this much of each time slice for cheap requests. */
const CHEAP_MS = 2;

/** One connection's use of the scheduler's time slices. */
export class TimeShare {
  #slice = -1;
  #usedOfSliceMs = 0;
  #latestApiKey = -1;
  #latestMs = 0;

  /** `retry` is called in a later time slice after {@link admits} has returned false. */
  constructor(
    private readonly host: { readonly router: Routing; readonly scheduler: Scheduler },
    private readonly retry: () => void,
  ) {}

  /** Whether a request has ever been ready to start. */
  get wasUsed(): boolean {
    return this.#slice >= 0;
  }

  /** Queues the connection if the time slice is used up, unless this request is likely to be cheap. */
  admits(frame: Uint8Array): boolean {
    const { router, scheduler } = this.host;
    if (this.#slice !== scheduler.slice) {
      this.#slice = scheduler.slice;
      this.#usedOfSliceMs = 0;
    }
    if (!scheduler.isBusy) return true;
    const apiKey = apiKeyOf(frame);
    const expectedMs = apiKey === this.#latestApiKey ? this.#latestMs : router.latestMs(apiKey);
    if (this.#usedOfSliceMs + expectedMs < CHEAP_MS) return true;
    scheduler.enqueue(this.retry, expectedMs);
    return false;
  }

  /** Counts the time of a request, which is also the estimate for the next one of its API. */
  chargeRequest(frame: Uint8Array, ms: number): void {
    this.#latestApiKey = apiKeyOf(frame);
    this.#latestMs = ms;
    this.host.router.noteDuration(this.#latestApiKey, ms);
    this.charge(ms);
  }

  charge(ms: number): void {
    this.#usedOfSliceMs += ms;
    this.host.scheduler.charge(ms);
  }
}
