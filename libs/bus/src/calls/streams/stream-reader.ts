import { type Timer, utf8 } from '@trunkline/kernel';
import { CallDeadline } from '../call-deadline.js';
import { cancelFrame } from '../frames.js';
import { responseError } from '../refusals.js';
import type { CallerDependencies } from '../requests.js';
import { isPromise } from '../../core/contracts/codec.js';
import type { StreamCall } from '../../core/contracts/contract.js';
import { decodePayload } from '../../core/contracts/decoding.js';
import type { Delivery } from '../../core/engine.js';
import { TrunklineError, abortedError } from '../../core/errors/error.js';
import { type ReplyAddress, HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import type { StreamOptions } from '../../core/options/send-options.js';
import type { SendValidator } from '../../pipeline/send/send-validator.js';
import { CreditWindow } from './credit-window.js';
import { OpeningRequest } from './opening-request.js';
import { type StreamFrame, creditFrame, streamFrame, streamIdOf } from './stream-frames.js';
import { setUpCall } from '../call-set-up.js';

/** Bounds for the heartbeat interval that a responder announces, which is untrusted. */
const HEARTBEAT_BOUNDS_MS = { min: 100, max: 60_000 };

export interface StreamCallerDependencies extends CallerDependencies {
  readonly validator: SendValidator | undefined;
}

/** The options of a stream. */
export interface ReaderSpec {
  readonly options: StreamOptions;
  readonly timeoutMs: number;
  readonly creditItems: number;
  /** Set while the bus is still connecting. */
  readonly connecting: Promise<void> | undefined;
  /** Set if the request has already been sent: the first frame of its response. */
  readonly first?: Delivery;
}

/** Notifications from the caller's side of a stream or upload to its owner. */
export interface StreamEvents {
  /** The request is about to be sent. Throws if too many streams are open. */
  opening(): void;
  /** The request has been published in the call's channel, instead of being routed. */
  published(id: string): void;
  /** A responder has sent its first frame. */
  responded(): void;
  closed(): void;
}

/**
 * The caller's side of one stream. Nothing is sent before the first `next`, and leaving a `for await` loop early
 * cancels the responder. At most `creditItems` frames are buffered.
 */
export class StreamReader<Req, Item, ReqIn, ItemIn> implements AsyncIterableIterator<Item> {
  readonly #id: string;
  readonly #request: OpeningRequest;
  #state: 'new' | 'open' | 'ended' = 'new';
  #frames: Delivery[] = [];
  #failure: Error | undefined;
  #wake: (() => void) | undefined;
  #tail: Promise<unknown> = Promise.resolve();
  #streamId: string | undefined;
  #responder: ReplyAddress | undefined;
  readonly #window: CreditWindow;
  #keepAlive: Timer | undefined;
  #livenessTimer: Timer | undefined;
  #timeout: Timer | undefined;
  /** Set once the caller has to wait for the next item. Decoding that item shares it. */
  #deadline: CallDeadline | undefined;
  /** Ends the wait for the steps that open the stream. */
  #interrupt: (() => void) | undefined;
  /** Resolves when the built request may be sent, or the stream has ended. */
  readonly #turn = Promise.withResolvers<void>();
  #sending: Promise<unknown> | undefined;
  #hasReceivedFrame = false;

  constructor(
    private readonly deps: StreamCallerDependencies,
    readonly call: StreamCall<Req, Item, ReqIn, ItemIn>,
    readonly spec: ReaderSpec,
    readonly events: StreamEvents,
  ) {
    this.#id = (spec.first && headerText(spec.first.headers, HEADER.correlationId)) ?? this.deps.uniqueId();
    const opener = { published: () => events.published(this.#id), fail: (error: TrunklineError) => this.fail(error) };
    this.#request = new OpeningRequest(deps, call, this.#id, spec.options, opener);
    this.#window = new CreditWindow(spec.creditItems);
  }

  /** Runs the send interceptors and encodes the request. The first `next` sends it, or reports the error. */
  build(request: ReqIn): void {
    const { deps, call, spec } = this;
    const send = async (): Promise<unknown> =>
      await deps.sendPipeline.run('requestStream', call, request, spec.options, ({ payload, headers }) =>
        this.#sendRequest(deps.encoder.encode(call.request, call.name, payload as ReqIn, headers), headers),
      );
    this.#sending = send();
    this.#sending.catch(() => {});
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Item>> {
    const result = this.#tail.then(() => this.#next());
    this.#tail = result.catch(() => {});
    return result;
  }

  return(): Promise<IteratorResult<Item>> {
    this.#stop(undefined);
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Fails the stream: buffered items are dropped, and `next` rejects with the error. */
  fail(error: TrunklineError): void {
    this.#frames = [];
    this.#stop(this.#request.explain(error));
  }

  async #next(): Promise<IteratorResult<Item>> {
    if (this.#state === 'new') await this.#open();
    while (true) {
      const frame = this.#frames.shift();
      if (frame !== undefined) {
        this.#timeout?.cancel();
        this.#timeout = undefined;
        return { done: false, value: await this.#decode(frame) };
      }
      if (this.#failure !== undefined) {
        const failure = this.#failure;
        this.#failure = undefined;
        throw failure;
      }
      if (this.#state === 'ended') return { done: true, value: undefined };
      this.#startTimeout();
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  async #open(): Promise<void> {
    const { call, spec } = this;
    const { signal } = spec.options;
    if (signal?.aborted === true) {
      this.#end(undefined);
      throw abortedError(call.name, signal);
    }
    this.events.opening();
    this.#state = 'open';
    signal?.addEventListener('abort', this.#onAbort, { once: true });
    this.deps.inbox.receive(this.#id, (frame) => this.#receive(frame));
    if (spec.first !== undefined) {
      this.#receive(spec.first);
      return this.#sendCredit();
    }
    this.#itemDeadline(); // The wait for a connection counts towards the timeout of the first item.
    const interrupted = new Promise<void>((resolve) => (this.#interrupt = resolve));
    try {
      // The wait for a connection ends by this deadline, with an error that names the cause.
      if (spec.connecting !== undefined) await Promise.race([spec.connecting, this.#sending, interrupted]);
      if (this.#state !== 'open') return;
      this.#startTimeout();
      this.#turn.resolve();
      await Promise.race([this.#sending, interrupted]);
    } catch (reason) {
      this.#stop(undefined);
      throw TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    }
  }

  async #sendRequest(value: Uint8Array, headers: Map<string, Uint8Array>): Promise<void> {
    const { call, spec } = this;
    // The send interceptors and the metrics must see a failure to connect, which also ends the stream.
    if (spec.connecting !== undefined) await Promise.race([spec.connecting, this.#turn.promise]);
    await this.#turn.promise;
    const deadline = this.#itemDeadline();
    if (this.#state === 'open') await setUpCall(this.deps, call, deadline);
    if (this.#state !== 'open') return;
    headers.set(HEADER.credit, utf8(String(spec.creditItems)));
    this.#request.send(value, headers, deadline);
  }

  readonly #onAbort = (): void => this.fail(abortedError(this.call.name, this.spec.options.signal));

  /** The timeout runs only while the caller is waiting for an item. For the first one, that includes connecting and sending. */
  #startTimeout(): void {
    const { timeoutMs, remainingMs } = this.#itemDeadline();
    this.#timeout ??= this.deps.clock.after(remainingMs, () => {
      const what = this.#streamId === undefined ? 'no response' : 'no further item';
      const detail = `${this.call.name}: ${what} within ${timeoutMs} ms; is a responder running?`;
      this.fail(new TrunklineError('TIMED_OUT', detail));
    });
  }

  #itemDeadline(): CallDeadline {
    const { timeoutMs, options } = this.spec;
    return (this.#deadline ??= new CallDeadline(this.deps.clock, this.call.name, timeoutMs, options.signal));
  }

  async #decode(frame: Delivery): Promise<Item> {
    if (this.#window.consume() && this.#state === 'open') this.#sendCredit();
    try {
      const item = decodePayload(this.call.item, frame, this.deps);
      return isPromise(item) ? await this.#itemDeadline().decoding(item) : item;
    } catch (reason) {
      this.#frames = [];
      this.#stop(undefined);
      throw reason;
    } finally {
      this.#deadline = undefined;
    }
  }

  #receive(delivery: Delivery): void {
    if (!this.#hasReceivedFrame && streamIdOf(delivery) === this.#streamId) this.#hasReceivedFrame = true;
    const frame = streamFrame(delivery);
    if (frame === undefined || this.#state !== 'open') return;
    if (this.#streamId === undefined) this.#bind(frame);
    if (frame.streamId !== this.#streamId) return this.#cancelOtherResponder(frame);
    if (this.#window.isDuplicate(frame)) return;
    const problem = this.#window.receive(frame);
    if (problem !== undefined) return this.#break(problem);
    if (frame.kind === 'item') {
      this.#frames.push(delivery);
      this.#wake?.();
    } else {
      this.#end(frame.kind === 'error' ? responseError(this.call.name, delivery) : undefined);
    }
  }

  /** Binds the stream to the first responder that sends a frame. That frame carries its inbox address. */
  #bind(frame: StreamFrame): void {
    this.#streamId = frame.streamId;
    this.#responder = frame.responder;
    this.#request.answered();
    this.events.responded();
    this.#scheduleHeartbeat();
    if (frame.aliveMs !== undefined)
      this.#checkLiveness(Math.min(Math.max(frame.aliveMs, HEARTBEAT_BOUNDS_MS.min), HEARTBEAT_BOUNDS_MS.max), 0);
  }

  /**
   * Detects a responder that crashed or is unreachable. It counts checks instead of elapsed time, so that after this
   * process was blocked, the frames that arrived meanwhile are read before the next check.
   */
  #checkLiveness(intervalMs: number, silentMs: number): void {
    const { clock, limits } = this.deps;
    this.#hasReceivedFrame = false;
    this.#livenessTimer = clock.after(intervalMs, () => {
      const sinceMs = this.#hasReceivedFrame ? 0 : silentMs + intervalMs;
      if (sinceMs < Math.max(limits.streamSilenceMs, 2 * intervalMs)) return this.#checkLiveness(intervalMs, sinceMs);
      const detail = `${this.call.name}: the responder sent nothing for ${sinceMs} ms in the middle of the stream; retry the request`;
      return this.#stop(new TrunklineError('STREAM_BROKEN', detail));
    });
  }

  /** A second responder also received the request. */
  #cancelOtherResponder({ streamId, responder }: StreamFrame): void {
    if (responder !== undefined) this.#request.sendFrame(cancelFrame(responder, streamId));
  }

  #break(what: string): void {
    this.fail(new TrunklineError('STREAM_BROKEN', `${this.call.name}: ${what}; retry the request`));
  }

  /** Repeats the credit periodically, to show the responder that this caller is still reading, however slowly. */
  #scheduleHeartbeat(): void {
    this.#keepAlive = this.deps.clock.after(this.spec.timeoutMs / 3, () => {
      this.#sendCredit();
      this.#scheduleHeartbeat();
    });
  }

  #sendCredit(): void {
    if (this.#responder !== undefined && this.#streamId !== undefined) {
      this.#request.sendFrame(creditFrame(this.#responder, this.#streamId, this.#window.granted));
    }
  }

  /** Ends the stream and cancels the responder. */
  #stop(failure: Error | undefined): void {
    const wasOpen = this.#state === 'open';
    this.#end(failure);
    this.#interrupt?.();
    if (!wasOpen) return;
    if (this.#responder !== undefined && this.#streamId !== undefined)
      this.#request.sendFrame(cancelFrame(this.#responder, this.#streamId));
    else this.#request.cancel();
  }

  #end(failure: Error | undefined): void {
    const wasOpen = this.#state === 'open';
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#failure = failure;
    this.#turn.resolve();
    this.#keepAlive?.cancel();
    this.#livenessTimer?.cancel();
    this.#timeout?.cancel();
    this.deps.inbox.forget(this.#id);
    this.spec.options.signal?.removeEventListener('abort', this.#onAbort);
    if (wasOpen) this.events.closed();
    this.#wake?.();
  }
}
