import {
  ApiError,
  type Clock,
  InvariantViolated,
  type Logger,
  asError,
  byteLength,
  printable,
} from '@trunkline/kernel';
import {
  ApiVersions,
  ERROR_CODES,
  MALFORMED,
  type ReadLimits,
  type ReceivedRequest,
  type ResponseOf,
  type AnyApi,
  decodeRequestBody,
  decodeRequestHeader,
  encodeResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import {
  type AnyHandler,
  CLOSE_CONNECTION,
  NO_RESPONSE,
  RejectedRequest,
  servedVersions,
  shownVersions,
} from './handler.js';
import type { MemoryBudget } from './memory-budget.js';
import { type ApiMetrics, type BrokerMetrics, countRequest } from './metrics.js';
import type { RequestContext, SubscriptionContext } from './request-context.js';
import { requestReadLimits } from './request-limits.js';
import { apiKeyOf, type ConnectionInfo, type Outcome, type Routing, type SubscribedRequest } from './routing.js';

/** Charges one request to the quotas of its client. */
export interface Meter {
  /** The time that the request has occupied the event loop. */
  busyMs: number;
  /** Charges the request and its encoded response, and returns how long the client must wait. */
  finish(requestBytes: number, responseBytes: number): number;
}

interface Route<Components> {
  readonly handler: AnyHandler<Components>;
  readonly first: number;
  readonly last: number;
  readonly metrics: ApiMetrics;
  readonly readLimits: ReadLimits;
  /** How long the latest request occupied the event loop before its handler returned. */
  latestMs: number;
}

export interface RouterOptions<Components> {
  readonly handlers: readonly AnyHandler<Components>[];
  /** Passed to every handler. */
  readonly components: Components;
  /** Returns undefined if no quota applies to the request. Default: there are no quotas. */
  readonly meterOf?:
    ((handler: AnyHandler, request: unknown, context: RequestContext) => Meter | undefined) | undefined;
  readonly clock: Clock;
  readonly metrics: BrokerMetrics;
  readonly logger: Logger;
  /** trunkline.request.max.heap.bytes */
  readonly requestHeapBytesMax: number | undefined;
  /** The estimated heap of all requests in flight. */
  readonly heap: MemoryBudget;
  /** Called when an invariant is violated. The process, or the simulated node, must then stop. */
  readonly onDefect: (defect: Error) => void;
  /** Whether there may be other nodes. If not, inter-node APIs are not served. Default: true. */
  readonly hasNodes?: boolean;
}

function responseOutcome(chunks: readonly Uint8Array[]): Outcome {
  return { kind: 'response', chunks, bytes: byteLength(chunks) };
}

/** A request of up to about ten partitions starts even if the heap budget is spent, unless it overlaps another. */
const SMALL_REQUEST_HEAP_BYTES = 8 * 1024;

/** Requests of up to about 3,000 partitions have a share of their own, so that wider ones cannot hold them up. */
const ORDINARY_REQUEST_HEAP_BYTES = 2 * 1024 * 1024;

const NONE: Outcome = { kind: 'none' };

/**
 * Decodes a frame, calls its handler and encodes the response. This is where the errors of all handlers are caught.
 *
 * A malformed or unsupported request closes the connection without a response, except that an unknown ApiVersions
 * version gets the supported range. An ApiError becomes the API's error response. Anything else is an internal error:
 * it is logged with its stack, and the response is UNKNOWN_SERVER_ERROR.
 */
export class Router<Components> implements Routing {
  readonly heap: MemoryBudget;
  readonly #routes = new Map<number, Route<Components>>();
  readonly #options: RouterOptions<Components>;
  #ordinaryHeapBytes = 0;

  constructor(options: RouterOptions<Components>) {
    this.#options = options;
    this.heap = options.heap;
    for (const handler of options.handlers) {
      if (handler.between === 'nodes' && options.hasNodes === false) continue;
      const [first, last] = servedVersions(handler);
      const metrics = options.metrics.api(handler.api.name);
      const readLimits = requestReadLimits(handler, options.requestHeapBytesMax);
      this.#routes.set(handler.api.key, { handler, first, last, metrics, readLimits, latestMs: 0 });
    }
  }

  overlaps(frame: Uint8Array): boolean {
    return this.#routes.get(apiKeyOf(frame))?.handler.overlaps === true;
  }

  isEarly(frame: Uint8Array): boolean {
    const handler = this.#routes.get(apiKeyOf(frame))?.handler;
    return handler?.early === true || handler?.between === 'nodes';
  }

  get isFull(): boolean {
    return this.heap.isSpent && this.#ordinaryHeapBytes >= this.heap.bytesMax / 2;
  }

  latestMs(apiKey: number): number {
    return this.#routes.get(apiKey)?.latestMs ?? 0;
  }

  noteDuration(apiKey: number, ms: number): void {
    const route = this.#routes.get(apiKey);
    if (route !== undefined) route.latestMs = ms;
  }

  route(frame: Uint8Array, connection: ConnectionInfo, done: (outcome: Outcome) => void): number | undefined {
    const call = this.#decode(frame, connection);
    if ('kind' in call) {
      done(call);
      return 0;
    }
    const mustWait = call.heapBytes > ORDINARY_REQUEST_HEAP_BYTES ? this.heap.isSpent : this.isFull;
    if (mustWait && call.heapBytes > SMALL_REQUEST_HEAP_BYTES) return undefined;
    this.#run(call, done);
    return call.heapBytes;
  }

  subscribe(frame: Uint8Array, connection: ConnectionInfo): SubscribedRequest | { readonly why: string } | undefined {
    const call = this.#decode(frame, connection);
    if ('kind' in call && call.kind === 'close') return call;
    if ('kind' in call || call.route.handler.subscribable === undefined) {
      return { why: `API ${apiKeyOf(frame)} does not support subscriptions` };
    }
    if (this.heap.isSpent && call.heapBytes + call.frameBytes > SMALL_REQUEST_HEAP_BYTES) return undefined;
    const subscription: SubscriptionContext = { state: undefined, repeats: false };
    call.subscription = subscription;
    return {
      heapBytes: call.heapBytes + call.frameBytes,
      get repeats() {
        return subscription.repeats;
      },
      run: (done) => {
        subscription.repeats = false;
        this.#run(call, done);
      },
    };
  }

  #decode(frame: Uint8Array, connection: ConnectionInfo): Call<Components> | Outcome {
    try {
      const route = this.#routes.get(apiKeyOf(frame));
      const received = decodeRequestHeader(frame, route?.readLimits);
      const { api, apiVersion, body } = received;
      if (route === undefined || apiVersion < route.first || apiVersion > route.last) {
        return this.#unsupported(received, route);
      }
      const request = decodeRequestBody(api, apiVersion, body);
      const heapBytes = route.readLimits.decodedBytesMax - body.left;
      return {
        route,
        received,
        request,
        frameBytes: frame.byteLength,
        heapBytes,
        connection,
        meter: undefined,
        subscription: undefined,
      };
    } catch (error) {
      return this.#unreadable(error);
    }
  }

  #run(call: Call<Components>, done: (outcome: Outcome) => void): void {
    const { route, received, request, connection } = call;
    const { components, clock, metrics, meterOf } = this.#options;
    const startedMs = clock.monotonicMs();
    route.metrics.requests += 1;
    route.metrics.requestBytes += call.frameBytes;
    metrics.requestsInFlight += 1;
    const ordinaryBytes = call.heapBytes > ORDINARY_REQUEST_HEAP_BYTES ? 0 : call.heapBytes;
    this.#ordinaryHeapBytes += ordinaryBytes;
    this.heap.take(call.heapBytes);
    // Fields are listed individually, because a spread costs more than the rest of this method.
    const context: RequestContext = {
      apiVersion: received.apiVersion,
      correlationId: received.correlationId,
      clientId: received.clientId,
      clientHost: connection.clientHost,
      listenerName: connection.listenerName,
      connectionId: connection.connectionId,
      closed: connection.closed,
      principal: connection.principal,
      login: connection.login,
      heapBytes: call.heapBytes,
      access: undefined,
      push: connection.push,
      relay: connection.relay,
      calls: connection.calls,
      subscription: call.subscription,
    };
    call.meter = meterOf?.(route.handler, request, context);
    const finish = (outcome: Outcome): void => {
      metrics.requestsInFlight -= 1;
      const bytes = outcome.kind === 'response' ? outcome.bytes : 0;
      countRequest(route.metrics, clock.monotonicMs() - startedMs, bytes);
      this.#ordinaryHeapBytes -= ordinaryBytes;
      this.heap.give(call.heapBytes);
      done(outcome);
    };
    let response: unknown;
    try {
      response =
        call.meter === undefined
          ? route.handler.handle(request, components, context)
          : this.#timed(call, call.meter, context);
    } catch (error) {
      finish(this.#failed(call, context, error));
      return;
    }
    if (response instanceof Promise) {
      response.then(
        (later: unknown) => finish(this.#encoded(call, context, later)),
        (error: unknown) => finish(this.#failed(call, context, error)),
      );
    } else finish(this.#encoded(call, context, response));
  }

  #encoded(call: Call<Components>, context: RequestContext, response: unknown): Outcome {
    try {
      return this.#encode(call, response);
    } catch (error) {
      return this.#failed(call, context, error);
    }
  }

  #timed({ route, request }: Call<Components>, meter: Meter, context: RequestContext): unknown {
    const { components, clock } = this.#options;
    const startedMs = clock.monotonicMs();
    try {
      return route.handler.handle(request, components, context);
    } finally {
      meter.busyMs += clock.monotonicMs() - startedMs;
    }
  }

  /** A fetch is charged by the size of its response, so a throttled response is encoded again with the delay. */
  #encode(call: Call<Components>, response: unknown): Outcome {
    const { meter } = call;
    if (meter === undefined) return this.#outcomeOf(call, response);
    const { clock } = this.#options;
    const startedMs = clock.monotonicMs();
    const outcome = this.#outcomeOf(call, response);
    meter.busyMs += clock.monotonicMs() - startedMs;
    const chargedMs = meter.finish(call.frameBytes, outcome.kind === 'response' ? outcome.bytes : 0);
    if (outcome.kind !== 'response') return outcome.kind === 'none' ? { kind: 'none', muteMs: chargedMs } : outcome;
    // The active controller has already set the delay of a mutation quota.
    const body = response as { readonly throttleTimeMs?: number };
    const muteMs = Math.max(chargedMs, body.throttleTimeMs ?? 0);
    if (muteMs === 0) return outcome;
    return { ...(this.#outcomeOf(call, { ...body, throttleTimeMs: muteMs }) as typeof outcome), muteMs };
  }

  #outcomeOf({ received: { api, apiVersion, correlationId } }: Call<Components>, response: unknown): Outcome {
    if (response === NO_RESPONSE) return NONE;
    if (response instanceof RejectedRequest) return { kind: 'close', why: response.why };
    if (response === CLOSE_CONNECTION)
      return { kind: 'close', why: `${api.name} failed, and the client expects no response` };
    const chunks = encodeResponse(api, apiVersion, correlationId, response as ResponseOf<AnyApi>);
    return responseOutcome(chunks);
  }

  #failed(call: Call<Components>, context: RequestContext, reason: unknown): Outcome {
    call.route.metrics.failures += 1;
    if (call.subscription !== undefined) call.subscription.repeats = false;
    const { name } = call.received.api;
    try {
      return this.#encode(call, call.route.handler.failed(call.request, this.#asApiError(call, reason), context));
    } catch (error) {
      this.#report(`${name}: could not build the error response`, error);
      return { kind: 'close', why: `could not respond to ${name}` };
    }
  }

  #asApiError({ received }: Call<Components>, reason: unknown): ApiError {
    if (reason instanceof ApiError && reason.code in ERROR_CODES) return reason;
    this.#report(`${received.api.name} v${received.apiVersion} failed`, reason);
    return new ApiError('UNKNOWN_SERVER_ERROR', 'internal error; see the broker log', { cause: reason });
  }

  #report(what: string, reason: unknown): void {
    const error = asError(reason);
    this.#options.logger.error(`${what}: ${error.stack ?? error.message}`);
    if (error instanceof InvariantViolated) this.#options.onDefect(error);
  }

  #unreadable(reason: unknown): Outcome {
    if (reason instanceof ApiError && (reason.code === MALFORMED || reason.code === 'UNSUPPORTED_VERSION')) {
      const advice = reason.detail.includes('when decoded') ? '; see trunkline.request.max.heap.bytes' : '';
      return { kind: 'close', why: reason.detail + advice };
    }
    this.#report('could not decode a request', reason);
    return { kind: 'close', why: 'the request could not be decoded' };
  }

  #unsupported(
    { api, apiVersion, correlationId, clientId }: ReceivedRequest,
    route: Route<Components> | undefined,
  ): Outcome {
    if (route !== undefined && api.key === ApiVersions.key) {
      const [minVersion, maxVersion] = shownVersions(route.handler);
      const body = {
        errorCode: errorCode('UNSUPPORTED_VERSION'),
        apiKeys: [{ apiKey: api.key, minVersion, maxVersion }],
      };
      return responseOutcome(encodeResponse(ApiVersions, 0, correlationId, body));
    }
    const served = route === undefined ? 'is not supported' : `supports versions ${route.first} to ${route.last}`;
    const client = printable(clientId ?? '', 64);
    return { kind: 'close', why: `${api.name} v${apiVersion} was requested by client "${client}"; the API ${served}` };
  }
}

interface Call<Components> {
  readonly route: Route<Components>;
  readonly received: ReceivedRequest;
  readonly request: unknown;
  readonly frameBytes: number;
  readonly heapBytes: number;
  readonly connection: ConnectionInfo;
  /** Set if the cluster has client quotas. */
  meter: Meter | undefined;
  subscription: SubscriptionContext | undefined;
}
