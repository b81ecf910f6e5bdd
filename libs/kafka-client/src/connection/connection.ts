import { isCallBatch } from '@trunkline/call-router';
import { ApiError, byteLength, Deque } from '@trunkline/kernel';
import {
  type AnyApi,
  type Encodable,
  FrameAssembler,
  IDLE_FRAME_ID,
  PushControl,
  READ_LIMITS,
  type ReadLimits,
  SUBSCRIPTION_END_BYTES,
  decodeIdleFrame,
  encodeRequest,
} from '@trunkline/kafka-protocol';
import { KafkaError } from '../error.js';
import type { ClientObserver } from '../observer.js';
import type { BatchListener } from './batch-channel.js';
import { DeferredFrames } from './deferred-frames.js';
import { type ControlMessage, PushSubscriptions, type PushTerms } from './push-subscriptions.js';
import type { Request } from './request.js';
import { holdMsOf } from './request-kinds.js';
import { checkResponseSize, readCorrelationId, readResponse } from './response.js';
import { SubscriptionRequest } from './subscription-request.js';
import { clientWaits, throttleTimeOf } from './throttle.js';

/** The I/O that a connection delegates to its owner. */
export interface ConnectionEffects {
  write(chunks: readonly Uint8Array[]): void;
  /** Closes the link. Nothing is written or read afterwards. */
  end(reason: KafkaError): void;
  /** The connection may have capacity for another request. */
  capacityAvailable(): void;
}

export interface ConnectionLimits {
  readonly maxInFlightRequests: number;
  readonly maxInFlightRequestBytes: number;
  readonly maxResponseBytes: number;
  readonly maxDecodedBytes: number;
  readonly maxThrottleMs: number;
}

export interface ConnectionIdentity {
  readonly nodeId: number;
  /** Identifies the connection in errors: `broker 3 at 10.0.0.7:9092`. */
  readonly about: string;
  readonly clientId: string;
}

/**
 * The state machine of one connection: requests and bytes in, bytes and responses out. It has no socket, timer or
 * clock.
 *
 * A broker responds in request order, so one missing response blocks all later ones. The connection therefore closes
 * when a request's deadline passes. It also closes on any invalid response, with PROTOCOL_VIOLATION. Other in-flight
 * requests then fail with DISCONNECTED. In push mode, the responses of subscriptions arrive outside that order.
 */
export class Connection {
  /** Set in push mode. */
  subscriptions: PushSubscriptions | undefined;
  /** Set if the connection carries call frames. */
  batches: BatchListener | undefined;
  readonly #frames: FrameAssembler;
  readonly #inFlight = new Deque<Request>();
  readonly #deferred = new DeferredFrames();
  #bytesInFlight = 0;
  #nextCorrelationId = 0;
  #ended: KafkaError | undefined;
  #wakeAtMs = Infinity;
  /** When bytes last arrived. */
  #nowMs = 0;
  /** When the latest response to an ordinary request arrived. */
  #respondedMs = 0;
  #throttledUntilMs = -Infinity;
  readonly #readLimits: ReadLimits;

  constructor(
    public identity: ConnectionIdentity,
    private readonly limits: ConnectionLimits,
    private readonly effects: ConnectionEffects,
    private readonly observer: ClientObserver,
  ) {
    this.#frames = new FrameAssembler((size) => checkResponseSize(size, limits.maxResponseBytes));
    this.#readLimits = Object.freeze({ ...READ_LIMITS, decodedBytesMax: limits.maxDecodedBytes });
  }

  get ended(): KafkaError | undefined {
    return this.#ended;
  }

  get inFlight(): number {
    return this.#inFlight.length + (this.subscriptions?.size ?? 0);
  }

  /** The requests in flight, including subscriptions. */
  get requests(): Request[] {
    return [...this.#inFlight, ...(this.subscriptions?.all() ?? [])];
  }

  get receivedMs(): number {
    return this.#nowMs;
  }

  /** When the next response is expected from a healthy broker, which starts on a request after the previous one. */
  get expectedAtMs(): number {
    const first = this.#inFlight.peek();
    const pushedMs = this.subscriptions?.expectedAtMs ?? Infinity;
    if (first === undefined) return pushedMs;
    return Math.min(pushedMs, Math.max(first.sentMs, this.#respondedMs, this.#throttledUntilMs) + holdMsOf(first));
  }

  /** When {@link wake} must be called, or Infinity. It may be earlier than necessary but never later. */
  get wakeAtMs(): number {
    return this.#wakeAtMs;
  }

  /** When the broker's throttle (KIP-219) ends, capped at `maxThrottleMs`; -Infinity if not throttled. */
  get throttledUntilMs(): number {
    return this.#throttledUntilMs;
  }

  /** Whether another request can be sent now. */
  get hasCapacity(): boolean {
    if (this.#ended !== undefined || this.#throttledUntilMs !== -Infinity) return false;
    const { maxInFlightRequests, maxInFlightRequestBytes } = this.limits;
    return (
      this.#inFlight.length === 0 ||
      (this.#inFlight.length < maxInFlightRequests && this.#bytesInFlight < maxInFlightRequestBytes)
    );
  }

  /** Call when the broker has accepted OpenPush. */
  enterPushMode(terms: PushTerms): void {
    this.subscriptions = new PushSubscriptions(terms, (message, mayDefer) => this.#sendControl(message, mayDefer));
  }

  /** Sends a request in the given version. Returns an error if the body cannot be encoded in that version. */
  transmit(nowMs: number, request: Request, version: number): KafkaError | undefined {
    if (this.#ended !== undefined) return this.#disconnected(this.#ended);
    const isSubscription = request instanceof SubscriptionRequest;
    if (isSubscription && (request.isStopping || this.subscriptions?.hasCapacity !== true)) {
      queueMicrotask(() => request.written());
      return undefined;
    }
    const correlationId = isSubscription ? this.subscriptions!.nextId() : this.#nextCorrelationId;
    const { api, body } = request;
    let chunks: Uint8Array[];
    try {
      const value = typeof body === 'function' ? body(version) : body;
      const header = { correlationId, clientId: this.identity.clientId };
      chunks = encodeRequest(api, version, header, value as Encodable<AnyApi['request']>);
    } catch (reason) {
      return this.#encodingError(request, version, reason);
    }
    this.#nextCorrelationId = (this.#nextCorrelationId + 1) % 2 ** 31;
    request.version = version;
    request.correlationId = correlationId;
    request.sentMs = nowMs;
    request.sentBytes = byteLength(chunks);
    this.#write(chunks);
    this.observer.requestSent?.(api.name, this.identity.nodeId, request.sentBytes);
    if (!request.expectsResponse) return undefined;
    if (isSubscription) this.subscriptions!.add(request);
    else {
      this.#inFlight.push(request);
      this.#bytesInFlight += request.sentBytes;
    }
    if (request.deadlineMs < this.#wakeAtMs) this.#wakeAtMs = request.deadlineMs;
    return undefined;
  }

  received(nowMs: number, bytes: Uint8Array): void {
    if (this.#ended !== undefined) return;
    this.#nowMs = nowMs;
    try {
      this.#frames.push(bytes);
      for (let frame = this.#frames.next(); frame !== undefined; frame = this.#frames.next()) this.#onFrame(frame);
    } catch (reason) {
      if (!(reason instanceof KafkaError)) throw reason;
      this.#protocolViolation(this.#inFlight.shift(), reason.detail, reason.advice);
    }
    if (this.#ended === undefined) this.effects.capacityAvailable();
  }

  /** Writes deferred frames that are due, closes the connection if a response is overdue, and resumes sending when a throttle has ended. */
  wake(nowMs: number): void {
    if (this.#ended !== undefined) return;
    const isThrottleOver = this.#throttledUntilMs !== -Infinity && nowMs >= this.#throttledUntilMs;
    if (isThrottleOver) this.#throttledUntilMs = -Infinity;
    if (this.#deferred.dueAtMs <= nowMs) this.effects.write(this.#deferred.take());
    let earliest = this.#throttledUntilMs === -Infinity ? Infinity : this.#throttledUntilMs;
    for (const request of this.#inFlight) {
      if (request.deadlineMs <= nowMs) return this.#overdue(request, nowMs);
      if (request.deadlineMs < earliest) earliest = request.deadlineMs;
    }
    this.#wakeAtMs = Math.min(earliest, this.#deferred.dueAtMs);
    if (this.subscriptions !== undefined) {
      const deadlineMs = this.#checkSubscriptions(this.subscriptions, nowMs);
      if (this.#ended !== undefined) return;
      this.#wakeAtMs = Math.min(this.#wakeAtMs, deadlineMs);
    }
    if (isThrottleOver) this.effects.capacityAvailable();
  }

  /** Closes the connection, because the link closed or the owner asked. In-flight requests fail with DISCONNECTED. */
  end(reason: KafkaError): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    this.#wakeAtMs = Infinity;
    this.#bytesInFlight = 0;
    const lost = [...this.#inFlight.drain(), ...(this.subscriptions?.drain() ?? [])];
    this.effects.end(reason);
    for (const request of lost) this.#fail(request, this.#disconnected(reason));
    this.batches?.ended(reason);
  }

  #onFrame(frame: Uint8Array): void {
    if (this.#ended !== undefined) return;
    if (this.batches !== undefined && isCallBatch(frame)) return this.batches.received(frame);
    const correlationId = readCorrelationId(frame);
    if (correlationId < 0 && this.subscriptions !== undefined)
      return this.#onPushedFrame(this.subscriptions, correlationId, frame);
    const request = this.#inFlight.shift();
    if (request === undefined)
      return this.#protocolViolation(
        undefined,
        `received a response with correlation id ${correlationId} with no request in flight`,
      );
    if (correlationId !== request.correlationId) {
      const wanted = `expected the ${request.api.name} response with correlation id ${request.correlationId}`;
      return this.#protocolViolation(request, `${wanted}, got correlation id ${correlationId}`);
    }
    this.#bytesInFlight -= request.sentBytes;
    this.#respondedMs = this.#nowMs;
    if (request.settled) return; // The caller aborted it.
    const body = this.#decode(request, frame);
    if (body === undefined) return;
    const throttleTimeMs = throttleTimeOf(body);
    if (throttleTimeMs > 0 && clientWaits(request.api, request.version)) this.throttle(throttleTimeMs);
    this.#observe(request, frame.length, throttleTimeMs);
    request.succeed(this.identity.nodeId, body);
  }

  /** A throttle in a pushed response delays the subscriptions, which the broker enforces, but no other request. */
  #onPushedFrame(subscriptions: PushSubscriptions, id: number, frame: Uint8Array): void {
    if (id === IDLE_FRAME_ID) return this.#onIdleFrame(subscriptions, frame);
    const request = subscriptions.get(id);
    if (request === undefined)
      return this.#protocolViolation(undefined, `received a frame for unknown subscription ${id}`);
    if (frame.length === SUBSCRIPTION_END_BYTES) return subscriptions.ended(request);
    if (request.settled) return;
    const body = this.#decode(request, frame);
    if (body === undefined) return;
    const throttleTimeMs = throttleTimeOf(body);
    if (throttleTimeMs > 0) subscriptions.throttled(this.#nowMs + Math.min(throttleTimeMs, this.limits.maxThrottleMs));
    this.#observe(request, frame.length, throttleTimeMs);
    request.sentMs = this.#nowMs;
    request.listener.response({ version: request.version, nodeId: this.identity.nodeId, body });
    subscriptions.consumed(request, frame.length, this.#nowMs);
  }

  #onIdleFrame(subscriptions: PushSubscriptions, frame: Uint8Array): void {
    const ids = frame.length <= 4 + 4 * subscriptions.size ? decodeIdleFrame(frame) : undefined;
    if (ids === undefined || !subscriptions.idle(ids, this.#nowMs))
      this.#protocolViolation(undefined, 'received an idle frame that is malformed or lists an unknown subscription');
  }

  /** Returns undefined, and closes the connection, if the response is malformed. */
  #decode(request: Request, frame: Uint8Array): object | undefined {
    const { api, version } = request;
    try {
      return readResponse(api, version, frame, this.#readLimits);
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      this.#protocolViolation(request, `the response to ${api.name} version ${version} is malformed: ${reason.detail}`);
      return undefined;
    }
  }

  /** Deferred frames go first, so that nothing is interleaved with a login. */
  #write(chunks: readonly Uint8Array[]): void {
    this.effects.write(this.#deferred.dueAtMs === Infinity ? chunks : [...this.#deferred.take(), ...chunks]);
  }

  #sendControl(message: ControlMessage, mayDefer: boolean): void {
    if (this.#ended !== undefined) return;
    const chunks = encodeRequest(PushControl, 0, { correlationId: 0, clientId: this.identity.clientId }, message);
    if (!mayDefer) return this.#write(chunks);
    this.#deferred.add(this.#nowMs, chunks);
    this.#wakeAtMs = Math.min(this.#wakeAtMs, this.#deferred.dueAtMs);
  }

  /** Fails the overdue subscriptions, and returns the earliest deadline of the others. */
  #checkSubscriptions(subscriptions: PushSubscriptions, nowMs: number): number {
    let earliest = Infinity;
    for (const request of subscriptions.all()) {
      const deadlineMs = subscriptions.deadlineOf(request);
      if (deadlineMs > nowMs) {
        earliest = Math.min(earliest, deadlineMs);
        continue;
      }
      const detail = `no response to ${request.api.name} within ${Math.round(nowMs - request.respondedMs)} ms`;
      const error = new KafkaError('TIMED_OUT', detail, { about: this.identity.about });
      // If other frames have arrived, the broker is alive and the other users of the connection can continue.
      if (nowMs - this.#nowMs >= request.timeoutMs / 2) this.end(error);
      request.stop();
      this.#fail(request, error);
    }
    return earliest;
  }

  /** The throttle that ends last applies, as in the Java client. Authentication requests are exempt. */
  throttle(throttleTimeMs: number): void {
    const untilMs = this.#nowMs + Math.min(throttleTimeMs, this.limits.maxThrottleMs);
    if (untilMs <= this.#nowMs || untilMs <= this.#throttledUntilMs) return;
    this.#throttledUntilMs = untilMs;
    this.subscriptions?.throttled(untilMs); // Credit may be waiting behind a request that the broker delays.
    if (untilMs < this.#wakeAtMs) this.#wakeAtMs = untilMs;
  }

  #observe(request: Request, bytes: number, throttleTimeMs: number): void {
    const { observer } = this;
    observer.responseReceived?.(request.api.name, this.identity.nodeId, this.#nowMs - request.sentMs, bytes);
    if (throttleTimeMs > 0) observer.throttled?.(request.api.name, this.identity.nodeId, throttleTimeMs);
  }

  #overdue(request: Request, nowMs: number): void {
    const { about } = this.identity;
    const waited = Math.round(nowMs - request.sentMs);
    this.#inFlight.removeWhere((other) => other === request);
    const detail = `no response to ${request.api.name} within ${waited} ms`;
    this.end(new KafkaError('TIMED_OUT', `${detail}, which blocks all later responses on this connection`, { about }));
    this.#fail(request, new KafkaError('TIMED_OUT', detail, { about, advice: 'the request may have taken effect' }));
  }

  #protocolViolation(request: Request | undefined, detail: string, advice?: string): void {
    const { about } = this.identity;
    const reason = new KafkaError('PROTOCOL_VIOLATION', detail, { about, ...(advice !== undefined && { advice }) });
    this.end(reason);
    if (request !== undefined) this.#fail(request, reason);
  }

  #fail(request: Request, error: KafkaError): void {
    if (!request.settled) this.observer.requestFailed?.(request.api.name, this.identity.nodeId, error);
    request.fail(error);
  }

  #disconnected(reason: KafkaError): KafkaError {
    if (reason.code === 'CLOSED') return reason;
    const detail = `the connection closed before the response arrived (${reason.detail})`;
    return new KafkaError('DISCONNECTED', detail, { about: this.identity.about, cause: reason });
  }

  #encodingError(request: Request, version: number, reason: unknown): KafkaError {
    const { about } = this.identity;
    if (!(reason instanceof ApiError)) return KafkaError.from(reason, 'MISUSE', about);
    const isOld = reason.code === 'UNSUPPORTED_VERSION';
    const detail = `${request.api.name} version ${version}: ${reason.detail}`;
    return new KafkaError(isOld ? 'UNSUPPORTED_BROKER' : 'MISUSE', detail, { about, cause: reason });
  }
}
