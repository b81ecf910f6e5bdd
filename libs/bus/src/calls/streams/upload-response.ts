import { type Timer, EMPTY_BYTES, utf8 } from '@trunkline/kernel';
import { type AcceptedRequest, replyHeaders } from '../accepted-request.js';
import { FRAME, errorFrame } from '../frames.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { Handle } from '../../pipeline/consume/delivery/intercepted-handler.js';
import type { UploadCall } from '../../core/contracts/contract.js';
import { decodePayload } from '../../core/contracts/decoding.js';
import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { checkRequest } from '../../core/errors/error-response.js';
import { remainingWork } from '../../core/messages/early-responses.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { caught } from '../../core/errors/thrown-value.js';
import { HEARTBEAT_MS } from './stream-frames.js';
import type { OnFirstFrame, StreamResponseDependencies } from './stream-response.js';
import { UploadedParts } from './uploaded-parts.js';

/** The responder's side of one upload. It accepts parts as fast as the handler reads them, then sends one reply. */
export class UploadResponse<Req, Part, Rep, ReqIn, PartIn, RepIn> {
  readonly #id: string;
  readonly #silenceMs: number;
  readonly #parts: UploadedParts<Part>;
  #lastFrameMs: number;
  #heartbeatTimer: Timer | undefined;
  /** Set when the caller's source failed. The caller no longer waits for a reply. */
  #hasSourceFailed = false;

  constructor(
    private readonly deps: StreamResponseDependencies,
    readonly call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    readonly handle: Handle,
    readonly request: AcceptedRequest,
    readonly onFirstFrame: OnFirstFrame,
    readonly consumer: HandlerConsumer,
  ) {
    this.#id = deps.uniqueId();
    this.#silenceMs = Math.min(headerNumber(request.message.headers, HEADER.silenceMs) ?? call.timeoutMs, 86_400_000);
    this.#parts = new UploadedParts(call, deps, () => this.#refreshCredit());
    this.#lastFrameMs = deps.clock.monotonicMs();
  }

  /**
   * Runs the handler to completion. Rejects if the first frame could not be written, so that another responder gets the
   * request.
   */
  async run(): Promise<void> {
    const { message } = this.request;
    message.parts = this.#parts;
    const abandoned = this.#watchAborts();
    this.deps.inbox.receive(this.#id, (frame) => this.#receive(frame));
    // The request stays unfinished, and its deadline applies, until the first frame is acknowledged.
    const opening = this.#sendCredit();
    this.onFirstFrame({ value: EMPTY_BYTES }, opening);
    opening.catch((reason: unknown) => message.abort(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')));
    this.#scheduleHeartbeat();
    try {
      const reply = await Promise.race([this.#reply(), abandoned]);
      await opening;
      if (message.aborted?.code !== 'ABORTED' && !this.#hasSourceFailed) await this.#sendReply(reply);
    } finally {
      this.#heartbeatTimer?.cancel();
      this.deps.inbox.forget(this.#id);
      message.signals.onAbort = undefined;
      // No more parts will arrive, so a method that still reads them would keep its slot indefinitely.
      if (remainingWork(message.delivery) !== undefined && !this.#parts.isComplete)
        this.#parts.fail(
          new TrunklineError('ABORTED', `${this.call.name}: the response was sent before the last part`),
        );
    }
  }

  /** Fails the parts at an abort. Resolves with an error frame if a shutdown gives the handler up. */
  #watchAborts(): Promise<OutgoingMessage> {
    const { message, to } = this.request;
    return new Promise((resolve) => {
      message.signals.onAbort = () => {
        const failure = this.#failure();
        if (failure === undefined) return;
        this.#parts.fail(failure);
        if (message.isAbandoned && failure.code === 'CLOSED') resolve(errorFrame(to, this.#headers(), failure));
      };
    });
  }

  /** Why the handler's result does not count. With all its parts, it can finish during a shutdown, like any request. */
  #failure(): TrunklineError | undefined {
    const { aborted, isCutShort, isAbandoned } = this.request.message;
    const canFinish = aborted?.code === 'CLOSED' && this.#parts.isComplete && !isCutShort && !isAbandoned;
    return canFinish ? undefined : aborted;
  }

  /** The reply, or an error frame. Never rejects. */
  async #reply(): Promise<OutgoingMessage> {
    const { call, request, consumer } = this;
    const { message, to } = request;
    const headers = this.#headers();
    const startedMs = this.deps.clock.monotonicMs();
    try {
      const payload = await checkRequest(() => decodePayload(call.request, message.delivery, this.deps));
      const result = await this.handle(payload, message);
      const failure = this.#failure();
      if (failure !== undefined) throw failure;
      const checked = this.deps.validator && (await this.deps.validator.check(call.reply, call.name, result));
      const value = await this.deps.encoder.pack(call.reply, call.name, checked ?? (result as RepIn), headers);
      consumer.report.responded(message, startedMs);
      return { channel: to.channel, partition: to.partition, value, headers };
    } catch (thrown) {
      const reason = caught(thrown);
      consumer.report.responded(message, startedMs, reason);
      consumer.report.failureLog.requestFailed(message, reason);
      return errorFrame(to, headers, message.aborted?.code === 'CLOSED' ? message.aborted : reason);
    }
  }

  async #sendReply(reply: OutgoingMessage): Promise<void> {
    try {
      await this.deps.batcher.send(reply, 'frame');
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      this.deps.logger.error(`${this.consumer.name}: failed to send a reply`, { to: reply.channel, error });
    }
  }

  /**
   * Repeats the current credit periodically. This replaces a lost credit frame, shows the caller each part that was
   * consumed, and proves that this process is alive. It also aborts the upload if the caller has gone silent.
   */
  #scheduleHeartbeat(): void {
    const { clock } = this.deps;
    this.#heartbeatTimer = clock.after(Math.min(HEARTBEAT_MS, this.#silenceMs / 3), () => {
      if (clock.monotonicMs() - this.#lastFrameMs > this.#silenceMs) {
        const detail = `${this.call.name}: the caller of an upload was silent for ${this.#silenceMs} ms`;
        return this.request.message.abort(new TrunklineError('TIMED_OUT', detail));
      }
      this.#parts.window.replenish();
      this.#refreshCredit();
      this.#scheduleHeartbeat();
    });
  }

  #sendCredit(): Promise<void> {
    const { channel, partition } = this.request.to;
    const headers = this.#headers();
    headers.set(HEADER.frame, FRAME.credit);
    headers.set(HEADER.credit, utf8(String(this.#parts.window.granted)));
    return this.deps.batcher.send({ channel, partition, value: EMPTY_BYTES, headers });
  }

  #refreshCredit(): void {
    this.#sendCredit().catch((reason: unknown) => {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      this.deps.logger.debug(`${this.consumer.name}: failed to send credit to the caller`, { error });
    });
  }

  /** Every frame identifies the responder and its inbox. */
  #headers(): Map<string, Uint8Array> {
    const headers = replyHeaders(this.request.message, this.request.idBytes);
    headers.set(HEADER.streamId, utf8(this.#id));
    headers.set(HEADER.replyTo, this.deps.inbox.address);
    return headers;
  }

  #receive(delivery: Delivery): void {
    this.#lastFrameMs = this.deps.clock.monotonicMs();
    const kind = headerText(delivery.headers, HEADER.frame);
    if (kind === 'cancel') {
      this.request.message.abort(new TrunklineError('ABORTED', `${this.call.name}: the caller cancelled the request`));
    } else if (kind !== 'credit') {
      this.#hasSourceFailed ||= kind === 'error';
      this.#parts.receive(delivery);
    }
  }
}
