import { type Codec, isPromise } from './codec.js';
import type { DeadLetters, Death } from './dead-letters.js';
import { decodePayload } from './decoding.js';
import type { Delivery, Failures } from './engine.js';
import { errorSummary } from './error-text.js';
import { type ErrorCode, RedeliverAfter, Reject, RetryLater, TrunklineError } from './error.js';
import { HEADER, headerNumber } from './headers.js';
import { type Exchange, type Interceptor, type Next, compose } from './interceptor.js';
import type { Lane } from './lane.js';
import { DeliveredMessage, type Message, saysText } from './message.js';
import type { HandledBy } from './observer.js';
import type { BusParts } from './parts.js';
import type { Rate } from './rate.js';
import { type RetryPolicy, exponential, pauseMs } from './retry.js';
import { caught } from './thrown-value.js';

/** What a pipeline is made of. */
export interface PipelineOptions {
  readonly by: HandledBy;
  readonly codec: Codec<unknown, never>;
  readonly tombstones: boolean;
  readonly retry: RetryPolicy;
  readonly interceptors: readonly Interceptor[];
  readonly handler: Handler;
  readonly deadLetters: DeadLetters;
  readonly rate: Rate | undefined;
}

/** Any handler, of single messages or of batches; what it takes is checked where it is registered. */
export type Handler = (payload: never, message: never) => unknown;

/** A handler inside its interceptors. */
export type Handle = (payload: unknown, message: Message) => unknown;

/** Deliveries of one message at most, however often its handler says `RetryLater`. */
const DELIVERIES_MAX = 1_000;

/**
 * Processes that may die with the same message, at least: with engines that count them. The first of its partition stands
 * for all that were under way, so it is not given up as soon as one that fails.
 */
const DEATHS_MAX = 5;

const HAS_WAITED: Memory = { hasWaited: true };

/** Dead letters that cannot be written, and payloads that cannot be fetched, are tried again in such pauses. */
const OUTAGE_BACKOFF = exponential(200, 30_000);

/** What a delivery leaves for the next of the same message in this process. */
interface Memory {
  /** This attempt has waited for its rate. */
  readonly hasWaited?: boolean;
  /** Set when it is for the dead letters and only the writing of that failed: the handler is not run again. */
  readonly death?: Death;
}

/**
 * From a delivery to its outcome: decode, validate, interceptors, handler. Resolving acknowledges; rejecting asks for
 * the message again. It is acknowledged only after the handler resolved or its dead letter was written.
 */
export class Pipeline {
  readonly #parts: BusParts;
  readonly #options: PipelineOptions;
  readonly #handle: Handle;

  constructor(parts: BusParts, options: PipelineOptions) {
    this.#parts = parts;
    this.#options = options;
    this.#handle = composed(options.by, [...parts.interceptors, ...options.interceptors], options.handler);
  }

  async deliver(delivery: Delivery, lane: Lane): Promise<void> {
    const memory = memoryOf(delivery);
    if (memory?.death !== undefined) return await this.#bury(delivery, memory.death, lane);
    if (this.#isForOthers(delivery)) return;
    const { deaths = 0, failures } = delivery;
    if (failures !== undefined && failures.count >= this.#options.retry.attempts) {
      const reason = new TrunklineError('HANDLER_FAILED', `it failed ${failures.count} times in another process`);
      return await this.#bury(delivery, this.#death(delivery, reason, failures.count), lane);
    }
    if (deaths >= Math.max(DEATHS_MAX, this.#options.retry.attempts)) {
      const reason = new TrunklineError(
        'HANDLER_FAILED',
        `${deaths} runs in a row were interrupted: the process crashed or blocked its event loop`,
      );
      return await this.#bury(delivery, this.#death(delivery, reason, deaths), lane);
    }
    if (this.#isExpired(delivery)) {
      lane.counters.expired += 1;
      return;
    }
    const message = new DeliveredMessage(delivery);
    let payload: unknown;
    try {
      const decoded = this.#decode(delivery);
      payload = isPromise(decoded) ? await decoded : decoded;
    } catch (reason) {
      if (isStoreAway(reason)) return await this.#failed(delivery, this.#later(delivery, reason), message, lane);
      return await this.#bury(delivery, this.#death(delivery, reason, 0), lane);
    }
    let later: RedeliverAfter | undefined;
    try {
      const waiting = this.#options.rate?.admit(message, memory?.hasWaited === true, HAS_WAITED);
      later = isPromise(waiting) ? await waiting : waiting;
    } catch (reason) {
      return await this.#failed(delivery, caught(reason), message, lane); // The text of its rate is code of the application.
    }
    if (later !== undefined) throw later;
    lane.entered(message);
    const beganMs = this.#parts.clock.monotonicMs();
    try {
      const running = this.#handle(payload, message);
      if (isPromise(running)) await running;
      lane.outcomes.add(beganMs);
    } catch (thrown) {
      const reason = caught(thrown);
      lane.outcomes.add(beganMs, reason);
      return await this.#failed(delivery, reason, message, lane);
    } finally {
      lane.left(message);
    }
    lane.counters.handled += 1;
  }

  #decode(delivery: Delivery): unknown {
    const { codec, tombstones } = this.#options;
    if (delivery.value === null && tombstones) return null;
    return decodePayload(codec, delivery, this.#parts);
  }

  /** Its payload cannot be fetched now: that is no attempt of the handler. */
  #later(delivery: Delivery, cause: TrunklineError): RetryLater {
    return new RetryLater(pauseMs(OUTAGE_BACKOFF, delivery.attempt, this.#parts.random), cause.message, { cause });
  }

  /** Sent back from the dead letters of another group. */
  #isForOthers({ headers }: Delivery): boolean {
    const group = headers.get(HEADER.forGroup);
    return group !== undefined && !saysText(group, this.#options.deadLetters.group);
  }

  #isExpired({ headers }: Delivery): boolean {
    const expiresAt = headerNumber(headers, HEADER.expiresAt);
    return expiresAt !== undefined && expiresAt <= this.#parts.clock.nowMs();
  }

  async #failed(delivery: Delivery, reason: unknown, message: DeliveredMessage, lane: Lane): Promise<void> {
    if (message.aborted !== undefined) {
      lane.failureLog.interrupted(message, reason);
      throw message.aborted; // The handler is closing; the message is redelivered with its remaining attempts.
    }
    const { retry } = this.#options;
    const later = reason instanceof RetryLater ? reason.delayMs : undefined;
    const attempts = (delivery.failures?.count ?? 0) + (later === undefined ? 1 : 0); // Those that count.
    const isLast = attempts >= retry.attempts || delivery.attempt >= DELIVERIES_MAX;
    const isFinal =
      reason instanceof Reject || isHopeless(reason) || retry.never?.some((type) => reason instanceof type);
    if (isFinal === true || isLast) {
      return await this.#bury(delivery, this.#death(delivery, reason, delivery.attempt), lane);
    }
    lane.counters.retried += 1;
    const failures: Failures = { count: attempts, firstMs: this.#firstFailedMs(delivery) };
    const delayMs = later ?? pauseMs(retry.backoff, attempts, this.#parts.random);
    lane.failureLog.retrying(message, reason, delayMs);
    this.#parts.observer?.retried(this.#options.by, delivery, reason, delayMs);
    throw new RedeliverAfter(delayMs, { cause: reason, failures });
  }

  async #bury(delivery: Delivery, death: Death, lane: Lane): Promise<void> {
    const place = placeOf(delivery);
    try {
      await this.#options.deadLetters.write(delivery, death);
      lane.blockers.clear(place);
    } catch (reason) {
      const memory: Memory = { death };
      const failures: Failures = { count: death.attempts, firstMs: death.firstFailedMs };
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      const fields = { place, error, reason: errorSummary(death.reason) };
      this.#parts.logger.error(`${lane.name}: a dead letter cannot be written`, fields);
      lane.blockers.set(place, `the dead letter of ${place} cannot be written: ${error}`, delivery);
      const delayMs = pauseMs(OUTAGE_BACKOFF, delivery.attempt, this.#parts.random);
      throw new RedeliverAfter(delayMs, { cause: reason, memory, failures });
    }
    lane.counters.deadLettered += 1;
    this.#parts.observer?.deadLettered(this.#options.by, delivery, death.reason);
    const { channel } = this.#options.deadLetters;
    lane.failureLog.deadLettered(new DeliveredMessage(delivery), death.reason, death.attempts, channel);
  }

  #death(delivery: Delivery, reason: unknown, attempts: number): Death {
    return { reason, attempts, firstFailedMs: this.#firstFailedMs(delivery), lastFailedMs: this.#parts.clock.nowMs() };
  }

  #firstFailedMs(delivery: Delivery): number {
    return delivery.failures?.firstMs ?? this.#parts.clock.nowMs();
  }
}

/** Nobody but the pipeline leaves something. */
function memoryOf({ memory }: Delivery): Memory | undefined {
  return memory as Memory | undefined;
}

/** The handler inside its interceptors, as one function. */
export function composed(by: HandledBy, interceptors: readonly Interceptor[], handler: Handler): Handle {
  const run = handler as Handle;
  if (interceptors.length === 0) return run;
  const first = compose<Next>(interceptors, async ({ payload, message, signal }) => {
    const same = !(message instanceof DeliveredMessage) || message.signal === signal;
    return await run(payload, same ? message : message.withSignal(signal));
  });
  return (payload, message) => first(exchangeOf(by, payload, message));
}

/** What interceptors see. The signal is made only when somebody asks for it. */
function exchangeOf({ kind, channel, group }: HandledBy, payload: unknown, message: Message): Exchange {
  return {
    kind,
    channel,
    group,
    payload,
    message,
    get signal() {
      return message.signal;
    },
  };
}

function isStoreAway(reason: unknown): reason is TrunklineError {
  return reason instanceof TrunklineError && reason.code === 'STORE_UNAVAILABLE';
}

/** Errors that the same payload can only end with again. */
const HOPELESS: readonly ErrorCode[] = ['INVALID_PAYLOAD', 'DECODE_FAILED', 'PAYLOAD_LOST', 'PAYLOAD_REMOVED'];

function isHopeless(reason: unknown): boolean {
  return reason instanceof TrunklineError && HOPELESS.includes(reason.code);
}

function placeOf({ channel, partition, offset }: Delivery): string {
  return `${channel}/${partition}/${offset}`;
}
