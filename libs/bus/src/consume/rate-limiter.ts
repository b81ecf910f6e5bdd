import type { Clock, Logger, Timer } from '@trunkline/kernel';
import { isPromise } from '../core/codec.js';
import { RedeliverAfter } from '../core/engine-errors.js';
import type { RatePlace } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import type { RateLimit } from '../core/handler-options.js';
import type { Message } from '../core/message.js';

/** What a rate is made of. */
export interface RateLimiterDependencies {
  /** The handler, for people. */
  readonly handlerName: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Takes a place for a text, if one is free. */
  readonly acquire: (name: string) => RatePlace | Promise<RatePlace>;
}

/** A message that wants a place. */
interface PermitRequest {
  readonly name: string;
  /** It stood in the line before. */
  readonly hasWaited: boolean;
  readonly memory: unknown;
}

/** Who was woken may have gone, or wait for something else: then the next one is woken. */
const WATCH_MS = 1_000;
/** The places cannot be asked for now. */
const UNAVAILABLE: RatePlace = { isTaken: false, nextMs: 1_000 };

/** Those who wait for a place, first come first served. */
interface WaitQueue {
  /** They were woken, and others were faster. */
  readonly retrying: Set<() => void>;
  readonly arrivals: Set<() => void>;
  timer: Timer | undefined;
}

/**
 * Lets messages pass as the places allow. A place is taken by a message that starts now, never for later: who is paused, or
 * dies, holds none. Those who find none stand in a line, of which only the first ask again.
 */
export class RateLimiter {
  readonly #queues = new Map<string, WaitQueue>();

  constructor(
    readonly limit: RateLimit,
    readonly dependencies: RateLimiterDependencies,
  ) {
    const { count, perMs } = limit;
    if (Number.isInteger(count) && count >= 1 && count <= 100_000 && perMs >= 1 && perMs <= 86_400_000) return;
    const given = `${dependencies.handlerName}: a rate of ${count} per ${perMs} ms`;
    throw new TrunklineError('MISUSE', `${given}; give a whole count from 1 to 100000 and 1 to 86400000 ms`);
  }

  /**
   * Answers nothing when the message may be handled now, else what its delivery is to be rejected with; `memory` comes back
   * with it. `hasWaited`: it was rejected so before.
   */
  admit(
    message: Message,
    hasWaited: boolean,
    memory: unknown,
  ): RedeliverAfter | undefined | Promise<RedeliverAfter | undefined> {
    const request = { name: this.limit.by?.(message) ?? '', hasWaited, memory };
    if (!hasWaited && this.#queues.has(request.name)) return this.#postpone(request, undefined);
    const permit = this.dependencies.acquire(request.name);
    if (!isPromise(permit)) return this.#onPermit(request, permit);
    return permit
      .catch((reason: unknown) => this.#onUnavailable(reason))
      .then((found) => this.#onPermit(request, found));
  }

  #onUnavailable(reason: unknown): RatePlace {
    const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
    this.dependencies.logger.warn(
      `${this.dependencies.handlerName}: messages wait, its global rate cannot be asked for`,
      { error },
    );
    return UNAVAILABLE;
  }

  #onPermit(request: PermitRequest, { isTaken, nextMs }: RatePlace): RedeliverAfter | undefined {
    if (!isTaken) return this.#postpone(request, nextMs);
    const { name } = request;
    const queue = this.#queues.get(name);
    if (queue === undefined) return undefined;
    if (nextMs > 0) this.#wakeIn(name, queue, nextMs);
    else this.#wake(name, queue, 2); // Each lets two others ask: soon all that have a place run side by side.
    return undefined;
  }

  /** `nextMs`: when there is a place, if that was asked. */
  #postpone({ name, hasWaited, memory }: PermitRequest, nextMs: number | undefined): RedeliverAfter {
    const until = (redeliver: () => void): Timer => this.#join(name, hasWaited, redeliver, nextMs);
    return new RedeliverAfter(nextMs ?? this.limit.perMs, { memory, until });
  }

  #join(name: string, hasWaited: boolean, redeliver: () => void, nextMs: number | undefined): Timer {
    const queue = this.#queues.get(name) ?? { retrying: new Set(), arrivals: new Set(), timer: undefined };
    this.#queues.set(name, queue);
    const waiters = hasWaited ? queue.retrying : queue.arrivals;
    waiters.add(redeliver);
    if (nextMs !== undefined || queue.timer === undefined) this.#wakeIn(name, queue, nextMs ?? 0);
    return {
      cancel: () => {
        waiters.delete(redeliver);
        this.#removeIfEmpty(name, queue);
      },
    };
  }

  #wakeIn(name: string, queue: WaitQueue, delayMs: number): void {
    queue.timer?.cancel();
    queue.timer = this.dependencies.clock.after(delayMs, () => {
      this.#wakeIn(name, queue, WATCH_MS);
      this.#wake(name, queue, 1);
    });
  }

  #wake(name: string, queue: WaitQueue, count: number): void {
    const woken: (() => void)[] = [];
    for (const waiters of [queue.retrying, queue.arrivals]) {
      for (const redeliver of waiters) {
        if (woken.length === count) break;
        waiters.delete(redeliver);
        woken.push(redeliver);
      }
    }
    this.#removeIfEmpty(name, queue);
    for (const redeliver of woken) redeliver();
  }

  /** An empty line is none: who comes next asks at once. */
  #removeIfEmpty(name: string, queue: WaitQueue): void {
    if (queue.retrying.size + queue.arrivals.size > 0 || this.#queues.get(name) !== queue) return;
    queue.timer?.cancel();
    this.#queues.delete(name);
  }
}
