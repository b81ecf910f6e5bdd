import { respondersGroup } from '@trunkline/kernel';
import { type ConsumerDependencies, HandlerConsumer } from '../pipeline/consume/handler-consumer.js';
import { HandlerObserver } from '../pipeline/consume/delivery/handler-observer.js';
import { HandlerTimeout } from '../pipeline/consume/delivery/handler-timeout.js';
import { type Handle, withInterceptors } from '../pipeline/consume/delivery/intercepted-handler.js';
import { channelsOf } from '../core/channels.js';
import { isPromise } from '../core/contracts/codec.js';
import type { BusContext } from '../core/context.js';
import { type Call, isBroadcastCall } from '../core/contracts/contract.js';
import { decodePayload } from '../core/contracts/decoding.js';
import { skippingOthers } from '../core/contracts/mixed-channels.js';
import type { Delivery, OutgoingMessage } from '../core/engine.js';
import { CallFailed, Reject, TrunklineError } from '../core/errors/error.js';
import { checkRequest } from '../core/errors/error-response.js';
import { untilSlotIsFree } from '../core/messages/early-responses.js';
import type { DeliveredMessage } from '../core/messages/message.js';
import type { RespondHandler, RespondOptions } from '../core/options/handler-options.js';
import { isHandlerTimeout } from '../core/options/timeouts.js';
import { caught } from '../core/errors/thrown-value.js';
import type { PayloadEncoder } from '../pipeline/send/payload-encoder.js';
import type { SendBatcher } from '../pipeline/send/send-batcher.js';
import type { SendValidator } from '../pipeline/send/send-validator.js';
import {
  type AcceptedRequest,
  type CancellationWatch,
  acceptRequest,
  refusedRepeat,
  replyHeaders,
  reportRepeat,
  watchCancellation,
} from './accepted-request.js';
import type { CancellationListener } from './cancellation-listener.js';
import { errorFrame } from './frames.js';
import { LateRuns } from './late-runs.js';
import { LoadShedder } from './load-shedder.js';
import { recordOfReply } from './record-policy.js';
import type { CallRoutes } from './routed/call-routes.js';
import { RoutedRequest } from './routed/routed-delivery.js';
import { StreamedReply } from './streamed-reply.js';
import { UnacknowledgedReplies } from './unacknowledged-replies.js';

/** The default concurrency of a responder. It is high because responders mostly wait for I/O. */
export const REQUEST_CONCURRENCY = 64;

export interface ResponderDependencies
  extends ConsumerDependencies, Pick<BusContext, 'limits' | 'claims' | 'asBuffer' | 'interceptors' | 'observer'> {
  readonly encoder: PayloadEncoder;
  readonly validator: SendValidator | undefined;
  readonly batcher: SendBatcher;
  readonly cancellations: CancellationListener;
  readonly routes: CallRoutes;
}

/** Sends the results that are a {@link StreamedReply}. */
export interface ReplyStreamer {
  /** Takes over `watching`. Resolves once the first frame is written, after which no other responder could resume. */
  open(
    consumer: HandlerConsumer,
    request: AcceptedRequest,
    watching: CancellationWatch,
    reply: StreamedReply,
  ): Promise<undefined>;
  /** Resolves when every open stream has ended. */
  settled(): Promise<void>;
}

/** The responder's side of calls with one reply. The reply is written before the request is acknowledged. */
export class Responder<Req, Rep, ReqIn, RepIn> {
  readonly consumer: HandlerConsumer;
  readonly #handle: Handle;
  readonly #timeout: HandlerTimeout | undefined;
  readonly #unacknowledged = new UnacknowledgedReplies();
  /** Undefined for a broadcast call, whose caller takes whatever replies arrive in time. */
  readonly #shedder: LoadShedder | undefined;
  readonly #lateRuns: LateRuns;

  constructor(
    private readonly deps: ResponderDependencies,
    readonly call: Call<Req, Rep, ReqIn, RepIn>,
    handler: RespondHandler<Req, RepIn>,
    options: RespondOptions,
    private readonly streams?: ReplyStreamer,
  ) {
    const interceptors = [...deps.interceptors, ...(options.interceptors ?? [])];
    const group = respondersGroup(call.name);
    const by = { kind: 'respond', channel: call.name, group } as const;
    const observer = new HandlerObserver(deps, by);
    const timeout = HandlerTimeout.of(`respond ${call.name}`, options.timeoutMs, deps.clock, observer);
    this.#timeout = timeout;
    const timed = timeout?.wrapResponder(handler) ?? handler;
    this.#handle = withInterceptors(by, interceptors, timed);
    this.#shedder = isBroadcastCall(call) ? undefined : new LoadShedder(deps.clock, call.partitions !== 1);
    const concurrency = options.concurrency ?? REQUEST_CONCURRENCY;
    this.#lateRuns = new LateRuns(deps, call.name, concurrency);
    this.consumer = new HandlerConsumer(
      deps,
      {
        name: `respond ${call.name}`,
        channel: call.name,
        observer,
        mode: isBroadcastCall(call) ? { kind: 'broadcast' } : { kind: 'group', group },
        order: 'none',
        concurrency,
        from: 'earliest',
        route: isBroadcastCall(call) ? undefined : deps.routes.subscription,
        isExclusive: call.partitions === 1,
        finishing: this.#unacknowledged,
        channels: channelsOf(call),
        control: [call.name],
        prepare: () => deps.routes.records.check(call),
      },
      skippingOthers(call, (delivery) => this.#deliver(delivery)),
      streams && (() => streams.settled()),
    );
    this.consumer.report.watch('problem', timeout?.problem);
    this.consumer.report.watch('notice', () => this.#lateRuns.notice);
  }

  async #deliver(delivery: Delivery): Promise<void> {
    const request = acceptRequest(this.deps, this.consumer, this.call.name, delivery);
    if (request === undefined) return;
    const { message, id } = request;
    const shedder = delivery instanceof RoutedRequest ? undefined : this.#shedder; // A router sheds its own requests.
    const rejection = this.#rejectUnrouted(request) ?? this.#rejectRepeat(request) ?? shedder?.reject(request);
    if (rejection !== undefined) {
      this.consumer.journal?.record(this.consumer, delivery, 'expired');
      this.consumer.report.counters.expired += 1;
      return await this.#publish(delivery, rejection);
    }
    reportRepeat(this.deps, this.consumer, 'respond', message);
    const run = this.#lateRuns.started(request.remainingMs);
    try {
      const reply = await (shedder?.measure(() => this.#reply(request)) ?? this.#reply(request));
      if (reply === undefined) return;
      if (message.aborted?.code === 'CLOSED') {
        if (message.isCutShort || message.isAbandoned) throw message.aborted; // Another responder will receive it.
      } else if (message.aborted !== undefined) {
        this.consumer.report.counters.expired += 1;
        return this.deps.logger.debug(
          `${this.consumer.name}: reply dropped because the request was cancelled or timed out`,
          { id },
        );
      }
      if (delivery instanceof RoutedRequest) {
        delivery.reply = reply;
        delivery.record = recordOfReply(this.deps.routes.records.of(this.call), delivery.record);
      } else await this.#publish(delivery, reply);
      this.consumer.report.counters.handled += 1;
    } finally {
      const returned = this.#untilReturned(message);
      if (returned !== undefined) await returned;
      this.#lateRuns.ended(run, message.isAborted);
    }
  }

  /** A request that `timeoutMs` or an interceptor has ended is answered immediately, but keeps its slot while it runs. */
  #untilReturned(message: DeliveredMessage): Promise<unknown> | undefined {
    const { delivery } = message;
    const returned =
      this.#timeout?.returned(delivery)?.then(() => untilSlotIsFree(message)) ?? untilSlotIsFree(message);
    if (returned !== undefined && delivery instanceof RoutedRequest && delivery.reply !== undefined)
      delivery.route.replyEarly(delivery);
    return returned;
  }

  /** Returns the response for a request whose reply would be stored, although `record` forbids that. */
  #rejectUnrouted({ message, idBytes, to }: AcceptedRequest): OutgoingMessage | undefined {
    const { records } = this.deps.routes;
    if (message.delivery instanceof RoutedRequest || records.allowsChannels(this.call)) return undefined;
    return errorFrame(to, replyHeaders(message, idBytes), records.violation(this.call, 'the caller uses no router'));
  }

  #rejectRepeat({ message, idBytes, to }: AcceptedRequest): OutgoingMessage | undefined {
    const error = refusedRepeat(this.call, message.delivery);
    return error && errorFrame(to, replyHeaders(message, idBytes), error);
  }

  async #publish(delivery: Delivery, reply: OutgoingMessage): Promise<void> {
    const sent = this.deps.batcher.send(reply, 'frame');
    if (this.#unacknowledged.admits(reply)) this.#unacknowledged.add(sent);
    try {
      await sent;
    } catch (reason) {
      this.#onReplyFailed(delivery, reply, TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
    }
  }

  /**
   * Throws to have the request redelivered, since the engine may accept the reply later. After a permanent error or
   * five attempts, the reply is dropped and the caller times out.
   */
  #onReplyFailed({ attempt }: Delivery, { channel: to }: OutgoingMessage, error: TrunklineError): void {
    if (error.retriable && attempt < REPLY_ATTEMPTS_MAX) throw error;
    this.deps.logger.error(`${this.consumer.name}: failed to send a reply`, { to, error: error.message });
  }

  /** The reply, or an error frame. Undefined for a stream, and it rejects only if that cannot be opened. */
  async #reply(request: AcceptedRequest): Promise<OutgoingMessage | undefined> {
    const { idBytes, to, message } = request;
    const { call } = this;
    const headers = replyHeaders(message, idBytes);
    const startedMs = this.deps.clock.monotonicMs();
    // Synchronous work cannot be aborted, so the deadline timer is set only when something is awaited.
    let watching: CancellationWatch | undefined;
    const watched = <T>(waited: Promise<T>): Promise<T> => {
      watching ??= watchCancellation(this.deps, this.consumer, request);
      return waited;
    };
    try {
      const decoded = checkRequest(() => decodePayload(call.request, message.delivery, this.deps));
      const payload = isPromise(decoded) ? await watched(decoded) : decoded;
      const running = this.#handle(payload, message);
      const result = isPromise(running) ? await watched(running) : running;
      if (this.streams !== undefined && result instanceof StreamedReply) {
        const handedOver = watching ?? watchCancellation(this.deps, this.consumer, request);
        watching = undefined;
        return this.streams.open(this.consumer, request, handedOver, result);
      }
      const checking = this.deps.validator?.check(call.reply, call.name, result);
      const checked = isPromise(checking) ? await watched(checking) : checking;
      const packed = this.deps.encoder.pack(call.reply, call.name, checked ?? (result as RepIn), headers);
      const value = isPromise(packed) ? await watched(packed) : packed;
      this.consumer.report.responded(message, startedMs);
      return { channel: to.channel, partition: to.partition, value, headers };
    } catch (thrown) {
      const reason = caught(thrown);
      this.consumer.report.responded(message, startedMs, reason);
      this.consumer.report.failureLog.requestFailed(message, reason);
      // The application is closing its pools and clients, so another responder may succeed.
      const isDeliberate = reason instanceof CallFailed || reason instanceof Reject || isHandlerTimeout(reason);
      if (message.isPastDrain && !isDeliberate) message.abort(TrunklineError.from(reason));
      return errorFrame(to, headers, reason);
    } finally {
      watching?.end();
    }
  }
}

const REPLY_ATTEMPTS_MAX = 5;
