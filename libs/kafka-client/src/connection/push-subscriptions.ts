import { type Encodable, FRAME_SIZE_BYTES, IDLE_FRAME_ID, type PushControl } from '@trunkline/kafka-protocol';
import { holdMsOf } from './request-kinds.js';
import type { SubscriptionRequest } from './subscription-request.js';

/** Credit is also returned after this time, which shows the broker that the client is alive. */
const CREDIT_INTERVAL_MS = 250;
const LOWEST_ID = IDLE_FRAME_ID + 1;

/** The result of OpenPush. */
export interface PushTerms {
  /** The credit with which each subscription starts. */
  readonly windowBytes: number;
  readonly subscriptionsMax: number;
}

export type ControlMessage = Encodable<(typeof PushControl)['request']>;

/** The subscriptions of a connection in push mode: their IDs, credit and deadlines. It has no socket, timer or clock. */
export class PushSubscriptions {
  /** Includes those that have failed here, until the broker confirms their end. */
  readonly #byId = new Map<number, SubscriptionRequest>();
  #lastId = 0;
  /** While a quota delays the connection, no subscription is overdue. */
  #throttledUntilMs = -Infinity;
  /** The messages that wait for a re-authentication to finish. Undefined if there is none in progress. */
  #held: ControlMessage[] | undefined;

  constructor(
    private readonly terms: PushTerms,
    private readonly send: (message: ControlMessage, mayDefer: boolean) => void,
  ) {}

  get size(): number {
    return this.#byId.size;
  }

  get hasCapacity(): boolean {
    return this.#byId.size < this.terms.subscriptionsMax;
  }

  get(id: number): SubscriptionRequest | undefined {
    return this.#byId.get(id);
  }

  nextId(): number {
    do this.#lastId = this.#lastId === LOWEST_ID ? -1 : this.#lastId - 1;
    while (this.#byId.has(this.#lastId));
    return this.#lastId;
  }

  /** Registers a subscription that has been sent. */
  add(request: SubscriptionRequest): void {
    const subscriptionId = request.correlationId;
    this.#byId.set(subscriptionId, request);
    request.respondedMs = request.creditedMs = request.sentMs;
    request.sendStop = () => this.#control({ subscriptionId, creditBytes: 0, stop: true });
  }

  /** Accounts for a response that the listener has processed, and returns credit if that is due. */
  consumed(request: SubscriptionRequest, frameBytes: number, nowMs: number): void {
    request.respondedMs = nowMs;
    request.owedBytes += FRAME_SIZE_BYTES + frameBytes;
    // Deferring the credit of a half-used window would limit throughput to one window per timer.
    const isUrgent = request.owedBytes >= this.terms.windowBytes / 2;
    if (!isUrgent && nowMs - request.creditedMs < CREDIT_INTERVAL_MS) return;
    if (request.isStopping) return;
    this.#control({ subscriptionId: request.correlationId, creditBytes: request.owedBytes, stop: false }, !isUrgent);
    request.owedBytes = 0;
    request.creditedMs = nowMs;
  }

  /** Counts an idle frame as a response of each subscription that it lists. Returns false if one is unknown. */
  idle(ids: readonly number[], nowMs: number): boolean {
    for (const id of ids) {
      const request = this.#byId.get(id);
      if (request === undefined) return false;
      request.respondedMs = request.sentMs = nowMs;
    }
    return true;
  }

  /** The broker has ended a subscription. */
  ended(request: SubscriptionRequest): void {
    this.#byId.delete(request.correlationId);
    request.written();
  }

  throttled(untilMs: number): void {
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, untilMs);
  }

  /** When the next response is overdue. The broker runs no subscription during a re-authentication. */
  deadlineOf({ settled, respondedMs, timeoutMs }: SubscriptionRequest): number {
    if (settled || this.#held !== undefined) return Infinity;
    return Math.max(respondedMs, this.#throttledUntilMs) + timeoutMs;
  }

  /** When the earliest next response is expected from a healthy broker. */
  get expectedAtMs(): number {
    let earliest = Infinity;
    if (this.#held !== undefined) return earliest;
    for (const request of this.#byId.values())
      earliest = Math.min(earliest, Math.max(request.respondedMs, this.#throttledUntilMs) + holdMsOf(request));
    return earliest;
  }

  /** Holds control messages, because no request may be interleaved with a re-authentication. */
  hold(): void {
    this.#held ??= [];
  }

  release(nowMs: number): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, nowMs);
    for (const message of held) this.send(message, false);
  }

  all(): SubscriptionRequest[] {
    return [...this.#byId.values()];
  }

  /** Removes and returns every subscription. */
  drain(): SubscriptionRequest[] {
    const all = this.all();
    this.#byId.clear();
    return all;
  }

  #control(message: ControlMessage, mayDefer = false): void {
    if (this.#held === undefined) this.send(message, mayDefer);
    else this.#held.push(message);
  }
}
