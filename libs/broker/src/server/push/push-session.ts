import { type Clock, type Timer, takeFirst } from '@trunkline/kernel';
import { PushControl, encodeIdleFrame, encodeSubscriptionEnd } from '@trunkline/kafka-protocol';
import type { ServerLimits } from '../../config/server-limits.js';
import type { IdleRun, PushControls } from '../request-context.js';
import { apiKeyOf, type ConnectionInfo, type Outcome, type Routing, type SubscribedRequest } from '../routing.js';
import type { Scheduler } from '../scheduler.js';
import { IdleReporter } from './idle-reporter.js';

/** The subscriptions that one connection may have at a time. */
export const SUBSCRIPTIONS_MAX = 500;

const IDLE_WAIT_MS_MAX = 150_000;

/** Passed to `abort`, which would otherwise create an exception with a stack trace. */
const STOPPED = 'the subscription has ended';

/** What a push session needs of its server. */
export interface PushHost {
  readonly router: Routing;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly limits: Pick<ServerLimits, 'idleMsMax'>;
  nextConnectionId(): number;
}

/** What a push session needs of its connection. */
export interface PushConnection {
  /** Whether a run of the request in this frame may start now. If not, the connection calls `resume` later. */
  mayRun(frame: Uint8Array): boolean;
  write(chunks: readonly Uint8Array[], bytes: number): void;
  /** Closes the connection after a protocol violation. */
  reject(why: string): void;
}

interface Subscription {
  readonly id: number;
  readonly frame: Uint8Array;
  readonly request: SubscribedRequest;
  readonly abort: AbortController;
  readonly onOutcome: (outcome: Outcome) => void;
  creditBytes: number;
  isRunning: boolean;
  isStopping: boolean;
}

/**
 * The push mode of one connection: requests that run repeatedly while they have credit, outside the order of the other
 * requests. See docs/internals/push.md.
 *
 * To handlers, each subscription is a connection of its own, with an id and a `closed` signal that ends a parked run.
 */
export class PushSession implements PushControls {
  /** The estimated heap that the subscriptions hold between runs. */
  heapBytes = 0;
  #windowBytes = 0;
  /** Set once the session is open. */
  #idle: IdleReporter | undefined;
  readonly #subscriptions = new Map<number, Subscription>();
  /** The subscriptions that have credit and are not running, in the order in which they got there. */
  #ready: Subscription[] = [];
  /** Set while the client is over a quota. No run starts until the timer fires. */
  #mute: { readonly untilMs: number; readonly timer: Timer } | undefined;

  constructor(
    private readonly host: PushHost,
    private readonly connection: PushConnection,
  ) {}

  get isOpen(): boolean {
    return this.#windowBytes > 0;
  }

  /** Whether a subscription is waiting for the broker, and its client has acknowledged all earlier responses. */
  get isAwaited(): boolean {
    for (const { creditBytes } of this.#subscriptions.values()) if (creditBytes === this.#windowBytes) return true;
    return false;
  }

  /** Only the credit for a response shows that the client is alive, so one is sent well within the idle timeout. */
  get idleWaitMs(): number {
    return Math.min(IDLE_WAIT_MS_MAX, Math.floor(this.host.limits.idleMsMax / 4));
  }

  open(windowBytes: number): void {
    this.#windowBytes = windowBytes;
    this.#idle = new IdleReporter(this.host.clock, {
      mayRun: (id) => this.#mute === undefined && this.connection.mayRun(this.#subscriptions.get(id)!.frame),
      report: (ids) => {
        const frame = encodeIdleFrame(ids);
        this.connection.write([frame], frame.byteLength);
      },
    });
  }

  addIdleRun(id: number, run: IdleRun): void {
    if (this.#subscriptions.has(id)) this.#idle?.add(id, run);
  }

  /** Whether this frame starts or controls a subscription, and so must go to {@link accept}. */
  accepts(frame: Uint8Array): boolean {
    return this.isOpen && (correlationIdOf(frame) < 0 || apiKeyOf(frame) === PushControl.key);
  }

  /** Handles such a frame. Call `resume` afterwards. */
  accept(frame: Uint8Array, info: ConnectionInfo): void {
    if (apiKeyOf(frame) === PushControl.key) this.host.router.route(frame, info, this.#onControlled);
    else this.#subscribe(new Uint8Array(frame), info); // A view would keep the whole receive buffer alive.
  }

  /** Credit above the window is ignored. */
  addCredit(id: number, bytes: number): void {
    const subscription = this.#subscriptions.get(id);
    if (subscription === undefined) return;
    const wasBlocked = subscription.creditBytes <= 0;
    subscription.creditBytes = Math.min(this.#windowBytes, subscription.creditBytes + bytes);
    if (wasBlocked && subscription.creditBytes > 0) this.#ready.push(subscription);
  }

  stop(id: number): void {
    const subscription = this.#subscriptions.get(id);
    if (subscription === undefined) return;
    subscription.isStopping = true;
    if (subscription.isRunning) subscription.abort.abort(STOPPED);
    else this.#end(subscription);
  }

  /** Starts one run of each subscription that is ready. Called whenever that may have become possible. */
  readonly resume = (): void => {
    const { scheduler, clock } = this.host;
    for (let left = this.#ready.length; left > 0 && this.#mute === undefined; left--) {
      const subscription = this.#ready[0];
      if (subscription === undefined || !this.connection.mayRun(subscription.frame)) return;
      if (scheduler.isBusy) return scheduler.enqueue(this.resume, 0);
      takeFirst(this.#ready);
      subscription.isRunning = true;
      const startedMs = clock.monotonicMs();
      subscription.request.run(subscription.onOutcome);
      scheduler.charge(clock.monotonicMs() - startedMs);
    }
  };

  /** Call when the connection has closed. */
  close(): void {
    this.#mute?.timer.cancel();
    this.#idle?.close();
    for (const subscription of this.#subscriptions.values()) this.#remove(subscription);
  }

  readonly #onControlled = (outcome: Outcome): void => {
    if (outcome.kind === 'close') this.connection.reject(outcome.why);
  };

  #subscribe(frame: Uint8Array, info: ConnectionInfo): void {
    const id = correlationIdOf(frame);
    if (this.#subscriptions.has(id)) return this.connection.reject(`subscription ${id} already exists`);
    if (this.#subscriptions.size >= SUBSCRIPTIONS_MAX) {
      return this.connection.reject(`a connection may have at most ${SUBSCRIPTIONS_MAX} subscriptions`);
    }
    const { router } = this.host;
    const abort = new AbortController();
    const request = router.subscribe(frame, {
      ...info,
      connectionId: this.host.nextConnectionId(),
      closed: abort.signal,
    });
    if (request === undefined) return this.#writeEnd(id);
    if ('why' in request) return this.connection.reject(request.why);
    const subscription: Subscription = {
      id,
      frame,
      request,
      abort,
      onOutcome: (outcome) => this.#onOutcome(subscription, outcome),
      creditBytes: this.#windowBytes,
      isRunning: false,
      isStopping: false,
    };
    this.heapBytes += request.heapBytes;
    router.heap.take(request.heapBytes);
    this.#subscriptions.set(id, subscription);
    this.#ready.push(subscription);
  }

  /** The next run starts when the link has drained, so it does not delay this response. */
  #onOutcome(subscription: Subscription, outcome: Outcome): void {
    subscription.isRunning = false;
    if (this.#subscriptions.get(subscription.id) !== subscription) return;
    this.#idle?.remove(subscription.id);
    if (outcome.kind === 'close') return this.connection.reject(outcome.why);
    if (outcome.muteMs) this.#muteFor(outcome.muteMs);
    if (outcome.kind === 'none') return this.#end(subscription);
    subscription.creditBytes -= outcome.bytes;
    this.connection.write(outcome.chunks, outcome.bytes);
    if (subscription.isStopping || !subscription.request.repeats) this.#end(subscription);
    else if (subscription.creditBytes > 0) this.#ready.push(subscription);
  }

  #muteFor(ms: number): void {
    const untilMs = this.host.clock.monotonicMs() + ms;
    if (untilMs <= (this.#mute?.untilMs ?? 0)) return;
    this.#mute?.timer.cancel();
    const timer = this.host.clock.after(ms, () => {
      this.#mute = undefined;
      this.resume();
    });
    this.#mute = { untilMs, timer };
  }

  #end(subscription: Subscription): void {
    this.#remove(subscription);
    this.#writeEnd(subscription.id);
  }

  #remove(subscription: Subscription): void {
    this.#subscriptions.delete(subscription.id);
    this.#idle?.remove(subscription.id);
    this.#ready = this.#ready.filter((other) => other !== subscription);
    this.heapBytes -= subscription.request.heapBytes;
    this.host.router.heap.give(subscription.request.heapBytes);
    subscription.abort.abort(STOPPED);
  }

  #writeEnd(id: number): void {
    const frame = encodeSubscriptionEnd(id);
    this.connection.write([frame], frame.byteLength);
  }
}

/** The correlation id of a request frame; 0 if the frame is too short to have one. */
function correlationIdOf(frame: Uint8Array): number {
  return frame.byteLength < 8 ? 0 : (frame[4]! << 24) | (frame[5]! << 16) | (frame[6]! << 8) | frame[7]!;
}
