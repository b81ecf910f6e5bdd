import { invariant, type Clock } from '@trunkline/kernel';
import { Deadline, Deadlines } from './deadlines.js';

/** What the purgatory needs of a request's connection. */
export interface WaitingConnection {
  readonly connectionId: number;
  readonly closed: AbortSignal;
}

export interface PurgatoryLimits {
  /** Requests that may wait in the whole broker. */
  readonly waitingMax: number;
  /** Requests of one connection that may wait. */
  readonly waitingPerConnectionMax: number;
}

export const PURGATORY_LIMITS: PurgatoryLimits = Object.freeze({ waitingMax: 100_000, waitingPerConnectionMax: 1_000 });

/** Caps a wait at one day. A client could otherwise request 24 days. */
export const WAIT_MS_MAX = 24 * 60 * 60 * 1000;

/** A request that waits for a watermark. It is its own list node, so waiting allocates nothing. */
export abstract class DelayedRequest extends Deadline {
  /** Its connection's list and its neighbors there. Only the purgatory changes these. */
  list: ConnectionWaits | undefined;
  earlier: DelayedRequest | undefined;
  later: DelayedRequest | undefined;

  /** Called on timeout. Either this or `abandon` is called once, unless the request has left. */
  abstract expire(): void;
  /** Called when the connection has closed. */
  abstract abandon(): void;
  /** Called when the broker stops. A request that need not wait should leave. */
  abstract stop(): void;

  /**
   * Leaves the purgatory, after which neither `expire` nor `abandon` is called. Returns false if it was not waiting.
   */
  leave(): boolean {
    return this.list !== undefined && this.list.delayed.let(this);
  }

  due(): void {
    if (this.leave()) this.expire();
  }
}

/**
 * Holds the requests that wait: parked fetches, and produces that are not committed yet.
 *
 * It tracks their deadlines and connections; `Partition` wakes them. When a limit is reached, a fetch returns what is
 * available, and a produce is rejected before it is appended.
 */
export class Purgatory {
  readonly #deadlines: Deadlines;
  readonly #connections = new Map<number, ConnectionWaits>();
  #waiting = 0;
  #stopped = false;

  constructor(
    clock: Clock,
    readonly limits: PurgatoryLimits = PURGATORY_LIMITS,
  ) {
    this.#deadlines = new Deadlines(clock);
  }

  /** The number of waiting requests. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Whether another request of this connection may wait. */
  hasRoom({ connectionId, closed }: WaitingConnection): boolean {
    if (this.#stopped || closed.aborted || this.#waiting >= this.limits.waitingMax) return false;
    const waits = this.#connections.get(connectionId);
    return waits === undefined || waits.count < this.limits.waitingPerConnectionMax;
  }

  /** Adds a request. Returns false if a limit is reached or the connection has closed. */
  enter(waiting: DelayedRequest, timeoutMs: number, connection: WaitingConnection): boolean {
    invariant(waiting.list === undefined, 'a request waits once');
    if (!this.hasRoom(connection)) return false;
    const waits = this.#connections.get(connection.connectionId) ?? this.#track(connection);
    waits.add(waiting);
    this.#waiting += 1;
    this.#deadlines.set(waiting, Math.min(timeoutMs, WAIT_MS_MAX));
    return true;
  }

  /** Removes a request; see {@link DelayedRequest.leave}. */
  let(waiting: DelayedRequest): boolean {
    waiting.list?.take(waiting);
    this.#deadlines.cancel(waiting);
    this.#waiting -= 1;
    return true;
  }

  /** Prepares for shutdown: admits no more requests, and asks those that need not wait to leave. */
  stop(): void {
    this.#stopped = true;
    for (const waits of this.#connections.values()) for (const waiting of waits.all()) waiting.stop();
  }

  /** Expires every remaining request. */
  close(): void {
    this.stop();
    for (const waits of this.#connections.values()) for (const waiting of waits.all()) waiting.due();
    this.#deadlines.clear();
    this.#connections.clear();
  }

  /** Registers one close listener per connection, however many of its requests wait. */
  #track({ connectionId, closed }: WaitingConnection): ConnectionWaits {
    const waits = new ConnectionWaits(this);
    this.#connections.set(connectionId, waits);
    const onClosed = (): void => {
      this.#connections.delete(connectionId);
      for (const waiting of waits.all()) if (waiting.leave()) waiting.abandon();
    };
    closed.addEventListener('abort', onClosed, { once: true });
    return waits;
  }
}

/** The waiting requests of one connection, as a list linked from the latest. */
class ConnectionWaits {
  count = 0;
  #latest: DelayedRequest | undefined;

  constructor(readonly delayed: Purgatory) {}

  /** A snapshot, oldest first, that stays valid while requests leave. */
  all(): DelayedRequest[] {
    const all: DelayedRequest[] = [];
    for (let at = this.#latest; at !== undefined; at = at.earlier) all.push(at);
    return all.toReversed();
  }

  add(waiting: DelayedRequest): void {
    waiting.list = this;
    waiting.earlier = this.#latest;
    if (this.#latest !== undefined) this.#latest.later = waiting;
    this.#latest = waiting;
    this.count += 1;
  }

  take(waiting: DelayedRequest): void {
    if (waiting.later === undefined) this.#latest = waiting.earlier;
    else waiting.later.earlier = waiting.earlier;
    if (waiting.earlier !== undefined) waiting.earlier.later = waiting.later;
    waiting.list = undefined;
    waiting.earlier = undefined;
    waiting.later = undefined;
    this.count -= 1;
  }
}
