import type { Clock, Logger, Timer } from '@trunkline/kernel';
import { isPromise } from '../core/codec.js';
import { RedeliverAfter } from '../core/engine-errors.js';
import type { RatePermit } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { RATE_MAX } from '../core/group-limits.js';
import type { RateLimit } from '../core/handler-options.js';
import type { Message } from '../core/message.js';
import { PostponedBacklog } from './postponed-backlog.js';

export interface RateLimiterDependencies {
  /** The handler's name, for messages. */
  readonly handlerName: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Acquires a permit for a name, if one is available. */
  readonly acquire: (name: string) => RatePermit | Promise<RatePermit>;
}

/** A message that needs a permit. */
interface PermitRequest {
  readonly name: string;
  /** It has been in the wait queue before. */
  readonly hasWaited: boolean;
  readonly localState: unknown;
  readonly message: Message;
}

/**
 * A woken message may have been revoked or may be waiting for something else. After this long, the next one is woken.
 */
const WATCH_MS = 1_000;
/** The result while the engine is unreachable. */
const UNAVAILABLE: RatePermit = { isAcquired: false, nextMs: 1_000 };

/** The messages that wait for a permit, in arrival order. */
interface WaitQueue {
  /** Messages that were woken but lost the permit to another. They go first. */
  readonly retrying: Set<() => void>;
  readonly arrivals: Set<() => void>;
  timer: Timer | undefined;
}

/**
 * Admits messages as permits become available. A permit is acquired when a message starts and is never reserved in
 * advance, so a paused or crashed process holds none. Messages without a permit wait in a queue, and only its head
 * retries.
 */
export class RateLimiter {
  readonly #queues = new Map<string, WaitQueue>();
  readonly #postponed: PostponedBacklog;
  #failure: string | undefined;
  #isRetired = false;

  constructor(
    readonly limit: RateLimit,
    readonly dependencies: RateLimiterDependencies,
  ) {
    const { count, perMs } = limit;
    this.#postponed = new PostponedBacklog(dependencies.clock, perMs / count);
    if (Number.isInteger(count) && count >= 1 && count <= RATE_MAX.count && perMs >= 1 && perMs <= RATE_MAX.perMs)
      return;
    const given = `got count ${count} and perMs ${perMs}`;
    throw new TrunklineError(
      'MISUSE',
      `${dependencies.handlerName}: rate.count must be an integer from 1 to 100000 and rate.perMs from 1 to 86400000, ${given}`,
    );
  }

  /** For health: why the waiting messages cannot get permits. */
  readonly problem = (): string | undefined => (this.#queues.size > 0 ? this.#failure : undefined);

  /**
   * Returns undefined if the message may run now. Otherwise returns the error to reject its delivery with, which
   * carries `localState`. `hasWaited` is true if the message was rejected this way before.
   */
  admit(
    message: Message,
    hasWaited: boolean,
    localState: unknown,
  ): RedeliverAfter | undefined | Promise<RedeliverAfter | undefined> {
    const request = { name: this.limit.by?.(message) ?? '', hasWaited, localState, message };
    if (!hasWaited && this.#queues.has(request.name)) return this.#postpone(request, undefined);
    const permit = this.dependencies.acquire(request.name);
    if (!isPromise(permit)) return this.#onPermit(request, permit);
    return permit.then(
      (found) => {
        this.#failure = undefined;
        return this.#onPermit(request, found);
      },
      (reason: unknown) => this.#onPermit(request, this.#onUnavailable(reason)),
    );
  }

  /** A message that was woken has been dropped without a permit, so the next one takes its place. */
  skip(message: Message): void {
    let name: string;
    try {
      name = this.limit.by?.(message) ?? '';
    } catch {
      return; // The queue's timer wakes the next one.
    }
    const queue = this.#queues.get(name);
    if (queue !== undefined) this.#wake(name, queue, 1);
  }

  /** The limit was replaced or removed, so all waiting messages are redelivered. */
  retire(): void {
    this.#isRetired = true;
    for (const [name, queue] of this.#queues) this.#wake(name, queue, Infinity);
  }

  #onUnavailable(reason: unknown): RatePermit {
    const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
    this.#failure = `cannot acquire a global rate-limit permit: ${error}`;
    this.dependencies.logger.warn(
      `${this.dependencies.handlerName}: cannot acquire a global rate-limit permit; messages are waiting`,
      { error },
    );
    return UNAVAILABLE;
  }

  #onPermit(request: PermitRequest, { isAcquired, nextMs }: RatePermit): RedeliverAfter | undefined {
    if (!isAcquired) return this.#postpone(request, nextMs);
    const { name } = request;
    const queue = this.#queues.get(name);
    if (queue === undefined) return undefined;
    if (nextMs > 0) this.#wakeIn(name, queue, nextMs);
    else this.#wake(name, queue, 2); // Each wakes two more, so concurrency ramps up quickly.
    return undefined;
  }

  /** `nextMs` is the time until the next permit, if it is known. */
  #postpone({ name, hasWaited, localState, message }: PermitRequest, nextMs: number | undefined): RedeliverAfter {
    const until = (redeliver: () => void): Timer => this.#join(name, hasWaited, redeliver, nextMs);
    const postpone = (): number => {
      const queue = this.#queues.get(name);
      const waitingHere = queue === undefined ? 0 : queue.retrying.size + queue.arrivals.size;
      return this.#postponed.add(name, { waitingHere, nextMs: nextMs ?? 0, sentAtMs: message.timestampMs });
    };
    const selective = this.limit.by !== undefined && { isSelective: true, postpone };
    return new RedeliverAfter(nextMs ?? this.limit.perMs, { localState, until, ...selective });
  }

  #join(name: string, hasWaited: boolean, redeliver: () => void, nextMs: number | undefined): Timer {
    if (this.#isRetired) return this.dependencies.clock.after(0, redeliver);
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

  /** Without a queue, the next message requests a permit immediately. */
  #removeIfEmpty(name: string, queue: WaitQueue): void {
    if (queue.retrying.size + queue.arrivals.size > 0 || this.#queues.get(name) !== queue) return;
    queue.timer?.cancel();
    this.#queues.delete(name);
  }
}
