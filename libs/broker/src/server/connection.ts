import { isCallBatch } from '@trunkline/call-router';
import { EMPTY_BYTES, type Clock, type Link, type Timer, takeFirst } from '@trunkline/kernel';
import type { Authenticator } from './authenticator.js';
import { type CallChannel, createCallChannel } from './call-channel.js';
import { FrameReader } from './frame-reader.js';
import { checkedFrameSize, InvalidFrameError } from '../core/frame-size.js';
import { HOLD_GRACE_MS } from './load-shedding.js';
import type { MemoryBudget } from './memory-budget.js';
import type { BrokerMetrics, CloseReason } from './metrics.js';
import { type PushHost, PushSession } from './push/push-session.js';
import { type RelayHost, RelaySession } from './relay-session.js';
import { ResponseWriter } from './response-writer.js';
import type { ConnectionInfo, Outcome, Routing } from './routing.js';
import { estimatedAsyncMs, type Scheduler } from './scheduler.js';
import { TimeShare } from './time-share.js';
import type { ServerLimits } from '../config/server-limits.js';

/** A half-closed link whose peer does not close its side is destroyed after this long. */
const LINGER_MS_MAX = 2_000;

/** What a connection needs of its server. */
export interface ConnectionHost extends PushHost, RelayHost {
  readonly router: Routing;
  readonly limits: ServerLimits;
  readonly budget: MemoryBudget;
  /** The budget of responses that peers have not read yet. */
  readonly responses: MemoryBudget;
  readonly metrics: BrokerMetrics;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Whether requests may start. They wait while the broker is starting. */
  readonly serving: boolean;
  /** Whether the requests that other nodes need during startup may start. */
  readonly servingNodes: boolean;
  /** Called when the broker closes this connection for a reason that is logged. */
  closing(connection: Connection, reason: CloseReason, why: string): void;
  /** Counts the connection against the limits of another address. Throws an ApiError if one is reached. */
  reassign(connection: Connection, host: string): void;
  /** Called when the connection has closed, on either side's initiative. */
  closed(connection: Connection): void;
}

/** Memory that a connection has held for longer than the grace period without making progress, by budget. */
export interface HoardedBytes {
  readonly requests: number;
  readonly heap: number;
  readonly responses: number;
}

/** A request that has started. These are kept in frame order. */
interface InFlightRequest {
  readonly bytes: number;
  readonly overlaps: boolean;
  readonly startedMs: number;
  heapBytes: number;
  outcome: Outcome | undefined;
}

/**
 * One client connection. Responses are written strictly in request order. Subscriptions are outside that order;
 * see {@link PushSession}.
 *
 * As in Kafka, a request starts only after the previous one has its response, so a parked fetch blocks later requests;
 * only APIs marked `overlaps` run concurrently. Meanwhile little more is read, which applies back-pressure. All of this
 * happens in the tick in which the bytes arrive or the response becomes ready.
 */
export class Connection {
  /** Replaced when the client's principal becomes known. */
  info: ConnectionInfo;
  readonly remote: string;
  readonly #link: Link;
  readonly #host: ConnectionHost;
  readonly #authenticator: Authenticator | undefined;
  readonly #acceptedMs: number;
  readonly #abort = new AbortController();
  readonly #reader: FrameReader;
  readonly #writer: ResponseWriter;
  readonly #push: PushSession;
  readonly #relay: RelaySession;
  readonly #calls: CallChannel;
  readonly #time: TimeShare;
  readonly #inFlight: InFlightRequest[] = [];
  readonly #retry = (): void => this.work();
  readonly #retryLater = (): void => this.#host.scheduler.enqueue(this.#retry);
  #held: Uint8Array | undefined;
  /** Why the held frame waits, if the broker's load is the reason. */
  #waitsFor: 'time-slice' | 'heap' | undefined;
  /** The link closed while produces waited for a time slice or a quota. They still run, because with acks=0 nobody retries them. */
  #closesAfterProduces = false;
  /** The held frame was decoded once, and found too large to start while the heap budget is spent. */
  #isTooLargeForHeap = false;
  #working = false;
  /** Starts no more requests, and closes when those in flight have their responses. */
  #draining = false;
  #dropReason: CloseReason | undefined;
  /** When closing started. Nothing is written or read after that. */
  #endedMs: number | undefined;
  /** Set while the client is over a quota. No request starts until the timer fires. */
  #mute: { readonly untilMs: number; readonly timer: Timer } | undefined;
  #activeMs: number;

  constructor(link: Link, info: Omit<ConnectionInfo, 'closed'>, host: ConnectionHost, authenticator?: Authenticator) {
    this.#link = link;
    this.#authenticator = authenticator;
    this.remote = link.remote;
    this.#writer = new ResponseWriter(link, host);
    this.#push = new PushSession(host, {
      mayRun: (frame) => this.#mayRunSubscription(frame),
      write: (chunks, bytes) => this.#write(chunks, bytes),
      reject: (why) => this.#reject('refused-request', why),
    });
    this.#relay = new RelaySession(host, {
      isOpen: () => this.#isWritable(),
      write: (bytes) => this.#writeRelayed(bytes),
      resume: () => {
        host.budget.endOverdraft(this.#retry);
        this.work();
      },
      end: () => this.#finish(),
      assume: ({ principal, host: address, listenerName }) => {
        host.reassign(this, address);
        this.info = { ...this.info, principal, clientHost: `/${address}`, listenerName };
      },
    });
    this.#calls = createCallChannel(link, authenticator, {
      write: (chunks, bytes) => this.#write(chunks, bytes),
      mute: (ms) => this.#muteFor(ms),
      drop: (reason, why) => this.drop(reason, why),
    });
    this.#time = new TimeShare(host, this.#retry);
    this.info = { ...info, closed: this.#abort.signal, push: this.#push, relay: this.#relay, calls: this.#calls };
    this.#host = host;
    const checkSize = (size: number): unknown =>
      checkedFrameSize(size, Math.min(host.limits.requestBytesMax, authenticator?.requestBytesMax ?? Infinity));
    this.#reader = new FrameReader(link, host, checkSize, this.#retry);
    this.#acceptedMs = this.#activeMs = host.clock.monotonicMs();
    link.open({ data: (bytes) => this.#data(bytes), drained: () => this.#drained(), closed: () => this.#closed() });
  }

  /** Whether the peer has ever sent a complete request. Those before a required login do not count. */
  get hasSentRequest(): boolean {
    if (this.#authenticator?.isAuthenticated === false) return false;
    return this.#time.wasUsed || this.#held !== undefined;
  }

  /** Overlapping requests wait for the broker's disks and replicas, not for the peer, so they do not count. */
  hoardedBytes(nowMs: number): HoardedBytes {
    const isOld = (sinceMs: number | undefined): boolean => sinceMs !== undefined && nowMs - sinceMs >= HOLD_GRACE_MS;
    const [first] = this.#inFlight;
    const parked = first?.overlaps === false && isOld(first.startedMs) ? first : undefined;
    const responses = isOld(this.#writer.unreadSinceMs) ? this.#writer.unreadBytes : 0;
    const staysMuted = this.#mute !== undefined && this.#mute.untilMs - nowMs >= HOLD_GRACE_MS;
    const blocked = parked !== undefined || responses > 0 || staysMuted ? (this.#held?.byteLength ?? 0) : 0;
    const incomplete = isOld(this.#reader.bufferedSinceMs) || staysMuted ? this.#reader.reservedBytes : 0;
    const heap = (parked?.heapBytes ?? 0) + this.#push.heapBytes;
    const unsent = isOld(this.#relay.unsentSinceMs) ? this.#relay.unsentBytes + (this.#held?.byteLength ?? 0) : 0;
    return { requests: incomplete + blocked + unsent + (parked?.bytes ?? 0), heap, responses };
  }

  /** Whether the peer has stopped sending in the middle of a request. */
  isFrozen(nowMs: number): boolean {
    return this.#reader.isFrozen(nowMs);
  }

  /** Closes the connection immediately. */
  destroy(): void {
    this.#link.destroy();
  }

  /** Starts no more requests, and closes when those in flight have their responses. */
  drain(): void {
    this.#draining = true;
    if (this.#inFlight.length === 0) this.#finish();
    else this.#applyBackPressure();
  }

  /** Enforces the timeouts. Called about once a second. */
  check(nowMs: number): void {
    const { limits } = this.#host;
    if (this.#endedMs !== undefined) {
      if (nowMs - this.#endedMs > LINGER_MS_MAX) this.#link.destroy();
      return;
    }
    if (this.#authenticator?.isAuthenticated === false && nowMs - this.#acceptedMs > this.#authenticator.timeoutMs) {
      return this.drop('authentication', `it did not authenticate within ${this.#authenticator.timeoutMs} ms`);
    }
    if (this.#relay.isActive && !this.#keepsRelay(EMPTY_BYTES)) return;
    const { pendingBytes } = this.#link;
    if (this.#writer.stalledMs(nowMs) > limits.outboundStallMsMax) {
      return this.drop(
        'stalled',
        `the client did not read ${pendingBytes} bytes of responses for ${limits.outboundStallMsMax} ms`,
      );
    }
    const isDelayed = this.#waitsFor !== undefined || this.#mute !== undefined;
    if (!isDelayed) this.#calls.session?.checkSilence();
    if (this.#inFlight.length > 0 || pendingBytes > 0 || isDelayed || this.#push.isAwaited) this.#activeMs = nowMs;
    else if (nowMs - this.#activeMs > limits.idleMsMax) {
      return this.drop('idle', `idle for ${limits.idleMsMax} ms`);
    }
    if (this.#reader.isTooSlow(nowMs)) {
      this.drop('slow-frame', `a request arrived slower than ${limits.frameBytesPerSecondMin} bytes a second`);
    }
  }

  #data(bytes: Uint8Array): void {
    this.#host.metrics.receivedBytes += bytes.byteLength;
    if (this.#endedMs !== undefined) return;
    this.#activeMs = this.#host.clock.monotonicMs();
    this.#reader.push(bytes);
    this.work();
  }

  #drained(): void {
    this.#writer.drained();
    this.#relay.drained();
    this.work();
    this.#push.resume();
    this.#calls.session?.resume();
  }

  /** Starts every request that may start. Called whenever that may have changed. */
  work(): void {
    if (this.#working || this.#endedMs !== undefined) return;
    this.#working = true;
    try {
      for (;;) {
        const frame = this.#held ?? this.#reader.next();
        this.#held = frame;
        this.#waitsFor = undefined;
        if (frame === undefined || !this.#mayStart(frame) || !this.#start(frame)) break;
        if (this.#endedMs !== undefined) return;
      }
      if (this.#endedMs === undefined) this.#applyBackPressure();
    } catch (error) {
      if (!(error instanceof InvalidFrameError)) throw error;
      this.#reject('refused-frame', error.message);
    } finally {
      this.#working = false;
      if (this.#closesAfterProduces) this.#closed();
    }
  }

  /** Whether the frame starts or controls a subscription. Such a frame waits neither for responses nor for a quota. */
  #isForPush(frame: Uint8Array): boolean {
    return this.#push.accepts(frame) && this.#authenticator?.intercepts(frame) !== true;
  }

  #mayRunSubscription(frame: Uint8Array): boolean {
    return (
      this.#isWritable() && !this.#draining && !this.#isBackedUp() && this.#authenticator?.intercepts(frame) !== true
    );
  }

  /** Whether the peer must read its responses before it gets more. */
  #isBackedUp(): boolean {
    const { responses, limits } = this.#host;
    return this.#link.pendingBytes > (responses.isSpent ? 0 : limits.outboundBytesMax);
  }

  #mayStart(frame: Uint8Array): boolean {
    if (this.#isForPush(frame)) return !this.#draining && !this.#isBackedUp() && this.#hasTimeFor(frame);
    if (this.#draining || this.#mute !== undefined || !(this.#host.serving || this.#isEarly(frame))) return false;
    if (this.#relay.isForwarding) return this.#inFlight.length === 0 && this.#relay.hasCapacity;
    const { limits, router } = this.#host;
    if (this.#isBackedUp()) return false;
    if (this.#inFlight.length > 0) {
      if (this.#inFlight.length >= limits.overlappingRequestsMax || router.isFull) return false;
      if (!this.#inFlight.at(-1)!.overlaps || !router.overlaps(frame)) return false;
      if (this.#authenticator?.intercepts(frame) === true) return false;
    }
    return this.#hasTimeFor(frame);
  }

  #hasTimeFor(frame: Uint8Array): boolean {
    if (this.#time.admits(frame)) return true;
    this.#waitsFor = 'time-slice';
    return false;
  }

  #isEarly(frame: Uint8Array): boolean {
    return (
      this.#host.servingNodes && (this.#host.router.isEarly(frame) || this.#authenticator?.intercepts(frame) === true)
    );
  }

  /** Starts the held frame. Returns false if it has to wait for heap. */
  #start(frame: Uint8Array): boolean {
    const { clock, router } = this.#host;
    const authenticator = this.#authenticator;
    if (this.#relay.isActive && !this.#keepsRelay(frame)) return false;
    if (this.#relay.isForwarding) return this.#forward(frame);
    if (authenticator?.intercepts(frame) === true) return this.#authenticate(frame, authenticator);
    if (!this.#relay.isActive && authenticator?.principal !== this.info.principal)
      this.info = { ...this.info, principal: authenticator?.principal };
    if (this.#isForCalls(frame) || this.#push.accepts(frame)) return this.#startUnordered(frame);
    if (this.#isTooLargeForHeap && router.heap.isSpent) return this.#waitForHeap();
    const request = this.#track(frame, router.overlaps(frame));
    const heapBytes = router.route(frame, this.info, (outcome) => {
      request.outcome = outcome;
      this.#writeResponses();
      this.work();
    });
    const asyncMs = request.outcome === undefined ? estimatedAsyncMs(heapBytes ?? 0) : 0;
    this.#time.chargeRequest(frame, clock.monotonicMs() - request.startedMs + asyncMs);
    this.#isTooLargeForHeap = heapBytes === undefined;
    if (heapBytes !== undefined) {
      request.heapBytes = heapBytes;
      return true;
    }
    this.#inFlight.pop();
    this.#held = frame;
    return this.#waitForHeap();
  }

  /** Turns the held frame into a request in flight. */
  #track(frame: Uint8Array, overlaps: boolean): InFlightRequest {
    const startedMs = this.#host.clock.monotonicMs();
    const request = { bytes: frame.byteLength, overlaps, startedMs, heapBytes: 0, outcome: undefined };
    this.#inFlight.push(request);
    this.#held = undefined;
    return request;
  }

  /** A relay ends with the session of either login, because a client cannot reauthenticate through it. */
  #keepsRelay(frame: Uint8Array): boolean {
    if (this.#authenticator?.intercepts(frame) !== true) return true;
    this.#finish();
    return false;
  }

  #forward(frame: Uint8Array): true {
    this.#held = undefined;
    this.#relay.forward(frame);
    if (this.#relay.unsentBytes === 0) this.#host.budget.endOverdraft(this.#retry);
    return true;
  }

  #writeRelayed(bytes: Uint8Array): boolean {
    if (!this.#isWritable() || !this.#keepsRelay(EMPTY_BYTES)) return false;
    this.#activeMs = this.#host.clock.monotonicMs();
    this.#writer.write([bytes], bytes.byteLength);
    return !this.#isBackedUp();
  }

  #isForCalls(frame: Uint8Array): boolean {
    return this.#calls.session !== undefined && isCallBatch(frame);
  }

  /** Starts the held frame, which is for a subscription or for calls, and so has no response in the request order. */
  #startUnordered(frame: Uint8Array): true {
    const { budget, clock } = this.#host;
    const startedMs = clock.monotonicMs();
    this.#held = undefined;
    if (this.#isForCalls(frame)) this.#calls.session?.receive(frame);
    else this.#push.accept(frame, this.info);
    this.#time.charge(clock.monotonicMs() - startedMs);
    this.#push.resume();
    budget.give(frame.byteLength);
    budget.endOverdraft(this.#retry);
    return true;
  }

  /** Starts the held frame as a step of a login. */
  #authenticate(frame: Uint8Array, authenticator: Authenticator): true {
    const request = this.#track(frame, false);
    void authenticator.handle(frame).then(({ outcome, failure }) => {
      request.outcome = outcome;
      this.#writeResponses();
      if (failure !== undefined) return this.#reject('authentication', failure);
      this.#calls.session?.resume();
      this.work();
    });
    return true;
  }

  #waitForHeap(): false {
    this.#waitsFor = 'heap';
    this.#host.router.heap.whenFree(this.#retryLater);
    return false;
  }

  /** Writes the responses that are ready, up to the first that is not. */
  #writeResponses(): void {
    let { outcome } = this.#inFlight[0] ?? {};
    while (outcome !== undefined) {
      const { bytes } = takeFirst(this.#inFlight)!;
      this.#host.budget.give(bytes);
      this.#host.budget.endOverdraft(this.#retry);
      if (outcome.kind !== 'close' && outcome.muteMs) this.#muteFor(outcome.muteMs);
      if (outcome.kind === 'response') this.#write(outcome.chunks, outcome.bytes);
      else if (outcome.kind === 'close') this.#reject('refused-request', outcome.why);
      outcome = this.#inFlight[0]?.outcome;
    }
    if (this.#draining && this.#inFlight.length === 0) this.#finish();
  }

  #muteFor(ms: number): void {
    const untilMs = this.#host.clock.monotonicMs() + ms;
    if (this.#endedMs !== undefined || this.#closesAfterProduces || untilMs <= (this.#mute?.untilMs ?? 0)) return;
    this.#mute?.timer.cancel();
    this.#mute = { untilMs, timer: this.#host.clock.after(ms, () => this.#unmute()) };
  }

  #unmute(): void {
    if (this.#mute === undefined) return;
    this.#mute.timer.cancel();
    this.#mute = undefined;
    this.work();
  }

  #isWritable(): boolean {
    return this.#endedMs === undefined && !this.#closesAfterProduces;
  }

  #write(chunks: readonly Uint8Array[], bytes: number): void {
    if (this.#isWritable()) this.#writer.write(chunks, bytes);
  }

  #applyBackPressure(): void {
    this.#reader.applyBackPressure({
      isDraining: this.#draining,
      isBlocked: this.#held !== undefined,
      hasInFlight: this.#inFlight.length > 0,
    });
  }

  /** Closes the connection after a protocol violation. Responses that were already written are still sent. */
  #reject(reason: CloseReason, why: string): void {
    if (this.#endedMs !== undefined) return;
    this.#host.closing(this, reason, why);
    this.#finish();
  }

  /** Flushes and half-closes the link. Further input is read and discarded, or the peer's close would not be seen. */
  #finish(): void {
    if (this.#endedMs !== undefined) return;
    this.#endedMs = this.#host.clock.monotonicMs();
    this.#link.end();
    this.#link.resume();
  }

  /** Closes the connection immediately, and logs why. */
  drop(reason: CloseReason, why: string): void {
    this.#dropReason = reason;
    this.#host.closing(this, reason, why);
    this.#endedMs = this.#host.clock.monotonicMs();
    this.#link.destroy();
  }

  #closed(): void {
    const isDelayed = this.#endedMs === undefined && (this.#waitsFor === 'time-slice' || this.#mute !== undefined);
    this.#closesAfterProduces = isDelayed && this.#held !== undefined && this.#host.router.overlaps(this.#held);
    // A mute can last for days, and a closed connection must not keep its slot and its memory for that long.
    if (this.#closesAfterProduces) return this.#unmute();
    this.#endedMs ??= this.#host.clock.monotonicMs();
    const { budget } = this.#host;
    this.#writer.close();
    this.#push.close();
    this.#relay.close();
    this.#calls.session?.close();
    budget.forget(this.#retry);
    this.#host.router.heap.forget(this.#retryLater);
    budget.give(this.#held?.byteLength ?? 0);
    this.#reader.close();
    budget.endOverdraft(this.#retry);
    this.#held = undefined;
    this.#mute?.timer.cancel();
    this.#abort.abort(this.#dropReason);
    this.#host.closed(this);
  }
}
