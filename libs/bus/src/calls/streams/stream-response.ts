import { type Timer, utf8 } from '@trunkline/kernel';
import { type AcceptedRequest, replyHeaders } from '../accepted-request.js';
import { FRAME, errorFrame } from '../frames.js';
import type { Inbox } from '../inbox.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { Handle } from '../../pipeline/consume/delivery/intercepted-handler.js';
import { isPromise } from '../../core/contracts/codec.js';
import type { BusContext } from '../../core/context.js';
import type { StreamCall } from '../../core/contracts/contract.js';
import { decodePayload } from '../../core/contracts/decoding.js';
import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { checkRequest } from '../../core/errors/error-response.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { closeIterator, iteratorOf } from '../../core/iterators.js';
import { headerText } from '../../core/messages/message.js';
import { caught } from '../../core/errors/thrown-value.js';
import type { PayloadEncoder } from '../../pipeline/send/payload-encoder.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import type { SendValidator } from '../../pipeline/send/send-validator.js';
import { CREDIT_MAX, HEARTBEAT_MS } from './stream-frames.js';

export interface StreamResponseDependencies extends Pick<
  BusContext,
  'clock' | 'logger' | 'limits' | 'claims' | 'asBuffer' | 'uniqueId'
> {
  readonly encoder: PayloadEncoder;
  readonly validator: SendValidator | undefined;
  readonly batcher: SendBatcher;
  readonly inbox: Inbox;
}

/** Called when the first frame has been handed to the engine. `sent` resolves with its acknowledgement. */
export type OnFirstFrame = (frame: Pick<OutgoingMessage, 'value'>, sent: Promise<void>) => void;

/** The responder's side of one stream. It sends items as far as the caller's credit allows. */
export class StreamResponse<Req, Item, ReqIn, ItemIn> {
  readonly #id: string;
  readonly #silenceMs: number;
  #credit: number;
  #sequence = 0;
  #onCredit: (() => void) | undefined;
  #firstSent: Promise<void> | undefined;
  #lastSent: Promise<void> = Promise.resolve();
  #sendError: TrunklineError | undefined;
  #heartbeatTimer: Timer | undefined;
  #hasSentFrame = false;

  constructor(
    private readonly deps: StreamResponseDependencies,
    readonly call: StreamCall<Req, Item, ReqIn, ItemIn>,
    readonly handle: Handle,
    readonly request: AcceptedRequest,
    readonly onFirstFrame: OnFirstFrame,
    readonly consumer: HandlerConsumer,
  ) {
    const { headers } = request.message;
    this.#id = this.deps.uniqueId();
    this.#credit = Math.min(headerNumber(headers, HEADER.credit) ?? 1, CREDIT_MAX);
    this.#silenceMs = Math.min(headerNumber(headers, HEADER.silenceMs) ?? call.timeoutMs, 86_400_000);
  }

  /**
   * Runs the handler to completion. Resolves once the last frame is handed to the engine, and rejects if the first
   * frame could not be written. A caller that cancels or goes silent ends the stream; the handler's result is then
   * ignored.
   */
  async run(): Promise<void> {
    const { message } = this.request;
    this.deps.inbox.receive(this.#id, (frame) => this.#receive(frame));
    const onAbort = (): void => this.#onCredit?.();
    message.unreadSignal.addEventListener('abort', onAbort, { once: true });
    const startedMs = this.deps.clock.monotonicMs();
    this.#scheduleHeartbeat();
    try {
      await this.#sendItems();
      this.#send(FRAME.end, NOTHING, this.#headers());
      this.consumer.report.responded(message, startedMs);
    } catch (thrown) {
      const reason = caught(thrown);
      this.consumer.report.responded(message, startedMs, reason);
      this.consumer.report.failureLog.requestFailed(message, reason);
      if (!this.#isCancelled()) this.#fail(this.#sendError ?? reason);
    } finally {
      this.#heartbeatTimer?.cancel();
      message.unreadSignal.removeEventListener('abort', onAbort);
      this.deps.inbox.forget(this.#id);
    }
    await this.#firstSent;
  }

  async #sendItems(): Promise<void> {
    const { call, request } = this;
    const { message } = request;
    const payload = await checkRequest(() => decodePayload(call.request, message.delivery, this.deps));
    const opening = (async () => iteratorOf<ItemIn>(await this.handle(payload, message)))();
    const items = await this.#orAbort(opening).catch((reason: unknown) => {
      // The handler may still return a source, which holds a cursor or a trace open.
      opening.then((late) => late && closeIterator(late)).catch(() => {});
      throw reason;
    });
    if (items === undefined) {
      const detail = `${call.name}: a stream handler must return an iterable, for example from async *name() { yield … }`;
      throw new TrunklineError('MISUSE', detail);
    }
    let isDone = false;
    try {
      while (true) {
        await this.#awaitCredit();
        if (this.deps.batcher.hasFrameBacklog) await this.#orAbort(this.#lastSent);
        const next = await this.#orAbort(Promise.resolve(items.next()));
        isDone = next.done === true;
        if (next.done === true) return;
        const checking = this.deps.validator?.check(call.item, call.name, next.value);
        const checked = isPromise(checking) ? await this.#orAbort(checking) : checking;
        const headers = this.#headers();
        const encoded = this.deps.encoder.encode(call.item, call.name, checked ?? next.value, headers);
        this.#send(FRAME.item, encoded, headers);
      }
    } finally {
      if (!isDone) closeIterator(items);
    }
  }

  /** Waits until the caller allows one more item. A caller that is silent for too long is treated as dead. */
  async #awaitCredit(): Promise<void> {
    while (this.#sequence >= this.#credit) {
      this.#throwIfFailed();
      let timer: Timer | undefined;
      const timedOut = await new Promise<boolean>((resolve) => {
        this.#onCredit = () => resolve(false);
        timer = this.deps.clock.after(this.#silenceMs, () => resolve(true));
      });
      timer?.cancel();
      this.#onCredit = undefined;
      if (timedOut) {
        const detail = `${this.call.name}: the caller of a stream was silent for ${this.#silenceMs} ms`;
        this.request.message.abort(new TrunklineError('TIMED_OUT', detail));
      }
    }
    this.#throwIfFailed();
  }

  #throwIfFailed(): void {
    const failed = this.#sendError ?? this.request.message.aborted;
    if (failed !== undefined) throw failed;
  }

  /** Settles as `result` does, or rejects with the abort reason if that comes first. */
  #orAbort<T>(result: Promise<T>): Promise<T> {
    const { message } = this.request;
    const { unreadSignal: signal } = message; // A failure of the interceptors aborts only the handler's own signal.
    return new Promise<T>((resolve, reject) => {
      const onAbort = (): void => reject(message.aborted ?? new TrunklineError('ABORTED', this.call.name));
      if (signal.aborted) onAbort();
      else signal.addEventListener('abort', onAbort, { once: true });
      result.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
    });
  }

  /** Whether the caller cancelled, so that it would not read an error frame. */
  #isCancelled(): boolean {
    return this.request.message.aborted?.code === 'ABORTED';
  }

  #fail(reason: unknown): void {
    this.#publish(errorFrame(this.request.to, this.#headers(), reason));
  }

  #headers(): Map<string, Uint8Array> {
    const headers = replyHeaders(this.request.message, this.request.idBytes);
    headers.set(HEADER.streamId, utf8(this.#id));
    headers.set(HEADER.sequence, utf8(String(this.#sequence)));
    if (this.#sequence === 0) {
      headers.set(HEADER.replyTo, this.deps.inbox.address);
      headers.set(HEADER.aliveMs, utf8(String(HEARTBEAT_MS)));
    }
    return headers;
  }

  /**
   * Sends a heartbeat whenever no other frame was sent, so that the caller can distinguish a slow responder from a dead
   * one.
   */
  #scheduleHeartbeat(): void {
    this.#heartbeatTimer = this.deps.clock.after(HEARTBEAT_MS, () => {
      if (this.#sequence > 0 && !this.#hasSentFrame) {
        const headers = new Map([
          [HEADER.correlationId as string, this.request.idBytes],
          [HEADER.frame as string, FRAME.alive],
          [HEADER.streamId as string, utf8(this.#id)],
        ]);
        const { channel, partition } = this.request.to;
        const frame = { channel, partition, value: NOTHING, headers };
        this.deps.batcher.send(frame).catch(() => {}); // A failing engine is reported by the next item.
      }
      this.#hasSentFrame = false;
      this.#scheduleHeartbeat();
    });
  }

  #send(frame: Uint8Array, value: Uint8Array, headers: Map<string, Uint8Array>): void {
    headers.set(HEADER.frame, frame);
    const { channel, partition } = this.request.to;
    this.#publish({ channel, partition, value, headers });
  }

  /** Frames are awaited only while the process has a backlog of them. Otherwise the credit bounds those in flight. */
  #publish(frame: OutgoingMessage): void {
    this.#sequence += 1;
    this.#hasSentFrame = true;
    const sent = this.deps.batcher.send(frame, 'frame');
    this.#lastSent = sent;
    if (this.#firstSent === undefined) {
      this.#firstSent = sent;
      this.onFirstFrame(frame, sent);
    }
    sent.catch((reason: unknown) => {
      this.#sendError ??= TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      this.request.message.abort(this.#sendError);
    });
  }

  #receive({ headers }: Delivery): void {
    switch (headerText(headers, HEADER.frame)) {
      case 'credit':
        this.#credit = Math.max(
          this.#credit,
          Math.min(headerNumber(headers, HEADER.credit) ?? 0, this.#sequence + CREDIT_MAX),
        );
        this.#onCredit?.();
        break;
      case 'cancel':
        this.request.message.abort(
          new TrunklineError('ABORTED', `${this.call.name}: the caller cancelled the request`),
        );
        break;
      default:
    }
  }
}

const NOTHING = new Uint8Array(0);
