import { backoffDelayMs } from '@trunkline/kernel';
import { KafkaError, type KafkaErrorName } from '../../error.js';
import { type KeyKind, type Outcome, Outcomes, attempt, failed } from './outcome.js';

export interface RetryLimits {
  /** Nothing is retried from this time on, on the caller's clock. */
  readonly deadlineMs: number;
  readonly backoffMs: number;
  readonly backoffMaxMs: number;
  /** How long after the first attempt an unknown topic is retried. */
  readonly unknownTopicWaitMs: number;
  /** Response codes that are retried. */
  readonly retry: ReadonlySet<KafkaErrorName>;
}

/** The part of the tracker that routing needs. */
export interface RoutingTracker<Key> {
  /** The number of completed rounds. */
  readonly attempts: number;
  reject(key: Key, error: KafkaError): void;
}

/** The step after a round: completion, or another round after a delay. */
export type Step = { readonly kind: 'done' } | { readonly kind: 'retry'; readonly delayMs: number };

const UNKNOWN_TOPIC: ReadonlySet<KafkaErrorName> = new Set(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID']);

interface PendingItem<Key> {
  readonly key: Key;
  /** The error of its last attempt; undefined before the first. */
  error: KafkaError | undefined;
  /** Whether the error came from a response. */
  hasResponse: boolean;
}

/**
 * Tracks the items of one call across retry rounds until each has an outcome or the deadline passes. It is pure: time
 * and randomness are arguments, and it knows nothing about routing.
 *
 * Every pending item must be completed, rejected or failed in each round. An item that the response omits is a
 * PROTOCOL_VIOLATION. Results for unrequested items and duplicate results are ignored.
 */
export class RetryTracker<Key, T> implements RoutingTracker<Key> {
  readonly #kind: KeyKind<Key>;
  readonly #limits: RetryLimits;
  readonly #order: readonly Key[];
  readonly #pending = new Map<string | number, PendingItem<Key>>();
  readonly #open = new Set<string | number>();
  readonly #settled = new Map<string | number, Outcome<T>>();
  #startedMs: number | undefined;
  #attempts = 0;
  #throttleMs = 0;
  #responses = 0;

  /** Throws MISUSE for a duplicate key. */
  constructor(kind: KeyKind<Key>, keys: readonly Key[], limits: RetryLimits) {
    this.#kind = kind;
    this.#limits = limits;
    this.#order = keys;
    for (const key of keys) {
      const id = kind.id(key);
      if (this.#pending.has(id))
        throw new KafkaError('MISUSE', 'this item appears twice in the call', { about: kind.text(key) });
      this.#pending.set(id, { key, error: undefined, hasResponse: false });
    }
  }

  /** The number of completed rounds. */
  get attempts(): number {
    return this.#attempts;
  }

  /** Starts a round and returns the items to request. */
  startRound(nowMs: number): readonly Key[] {
    this.#startedMs ??= nowMs;
    this.#open.clear();
    for (const id of this.#pending.keys()) this.#open.add(id);
    return [...this.#pending.values()].map(({ key }) => key);
  }

  /** Whether the item still needs a result in this round. */
  isOpen(key: Key): boolean {
    return this.#open.has(this.#kind.id(key));
  }

  /** Records a response. `value` is called if the code is 0, and an exception from it becomes the item's error. */
  complete(key: Key, code: number, message: string | null | undefined, value: () => T, advice?: string): void {
    const error = KafkaError.ofCode(code, this.#kind.text(key), message, advice);
    if (error !== undefined) return this.reject(key, error);
    const id = this.#kind.id(key);
    if (!this.#open.delete(id)) return;
    this.#responses += 1;
    this.#pending.delete(id);
    this.#settled.set(id, attempt(value));
  }

  /** Records an error response. It is final unless its code is one to retry. */
  reject(key: Key, error: KafkaError): void {
    const id = this.#kind.id(key);
    if (!this.#open.delete(id)) return;
    this.#responses += 1;
    this.#recordError(id, error, true, this.#limits.retry.has(error.code) || UNKNOWN_TOPIC.has(error.code));
  }

  /** Records that no response came. The items are retried if the error is retriable. */
  fail(keys: readonly Key[], error: KafkaError): void {
    for (const key of keys) {
      const id = this.#kind.id(key);
      if (this.#open.delete(id)) this.#recordError(id, error, false, error.retriable);
    }
  }

  /** Delays the next round by at least the broker's throttle time. */
  throttled(throttleMs: number): void {
    this.#throttleMs = Math.max(this.#throttleMs, throttleMs);
  }

  /** Ends the round. `jitter` is a random number from 0 to 1. */
  endRound(nowMs: number, jitter: number): Step {
    for (const id of this.#open) {
      const { key } = this.#pending.get(id)!;
      const about = this.#kind.text(key);
      this.#recordError(
        id,
        new KafkaError('PROTOCOL_VIOLATION', "the broker's response does not include this item", { about }),
        true,
        false,
      );
    }
    this.#open.clear();
    const delayMs = this.#delayMs(jitter);
    const unknownIsFinal = nowMs - (this.#startedMs ?? nowMs) + delayMs > this.#limits.unknownTopicWaitMs;
    for (const [id, { error }] of this.#pending) {
      if (error === undefined) continue;
      if (nowMs + delayMs >= this.#limits.deadlineMs) this.#settle(id, error);
      else if (unknownIsFinal && UNKNOWN_TOPIC.has(error.code) && !this.#limits.retry.has(error.code))
        this.#settle(id, error);
    }
    this.#attempts += 1;
    this.#throttleMs = 0;
    return this.#pending.size === 0 ? { kind: 'done' } : { kind: 'retry', delayMs };
  }

  /**
   * Returns every item's outcome in call order. Throws if no item got a response, since then the call itself failed.
   */
  outcomes(): Outcomes<Key, T> {
    const entries = this.#order.map((key) => [key, this.#settled.get(this.#kind.id(key))!] as const);
    if (this.#responses === 0 && entries[0]?.[1].ok === false) throw entries[0][1].error;
    return new Outcomes(this.#kind, entries);
  }

  #recordError(id: string | number, error: KafkaError, hasResponse: boolean, retry: boolean): void {
    const item = this.#pending.get(id)!;
    // A broker's error is more informative than a later timeout, so it is kept.
    const isLessInformative = item.error !== undefined && !hasResponse && (item.hasResponse || error.is('TIMED_OUT'));
    if (!isLessInformative) item.error = error;
    item.hasResponse ||= hasResponse;
    if (!retry) this.#settle(id, error);
  }

  #settle(id: string | number, error: KafkaError): void {
    this.#pending.delete(id);
    this.#settled.set(id, failed(error));
  }

  #delayMs(jitter: number): number {
    const { backoffMs, backoffMaxMs } = this.#limits;
    const waitMs = backoffDelayMs({ initialMs: backoffMs, maxMs: backoffMaxMs }, this.#attempts + 1);
    return Math.max(this.#throttleMs, Math.round(waitMs * (0.8 + 0.4 * jitter)));
  }
}
