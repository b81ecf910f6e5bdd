import { type Timer, EMPTY_BYTES, utf8 } from '@trunkline/kernel';
import type { CallDeadline } from '../call-deadline.js';
import { FRAME, cancelFrame, errorFrame } from '../frames.js';
import { responseError } from '../refusals.js';
import { isPromise } from '../../core/contracts/codec.js';
import type { UploadCall } from '../../core/contracts/contract.js';
import { decodePayload } from '../../core/contracts/decoding.js';
import type { Delivery } from '../../core/engine.js';
import { TrunklineError, abortedError } from '../../core/errors/error.js';
import { checkSentRequest } from '../../core/errors/error-response.js';
import { type ReplyAddress, HEADER, headerNumber, parseReplyTo } from '../../core/messages/headers.js';
import { type Items, closeIterator, iteratorOf } from '../../core/iterators.js';
import { headerText } from '../../core/messages/message.js';
import type { RequestOptions } from '../../core/options/send-options.js';
import { OpeningRequest } from './opening-request.js';
import { CREDIT_MAX, HEARTBEAT_MS, STREAM_ID_LENGTH_MAX, creditFrame } from './stream-frames.js';
import type { StreamCallerDependencies, StreamEvents } from './stream-reader.js';
import { setUpCall } from '../call-set-up.js';

/** The request, source and options of an upload. */
export interface UploadSpec<ReqIn, PartIn> {
  readonly value: ReqIn;
  readonly parts: Items<PartIn>;
  readonly options: RequestOptions;
  /** For a responder to accept the upload. After that, its `timeoutMs` limits the time without progress. */
  readonly deadline: CallDeadline;
}

/** The responder that receives the parts. */
interface UploadResponder extends ReplyAddress {
  readonly streamId: string;
}

/** The caller's side of one upload. The source is read only as far as the responder's credit allows. */
export class Upload<Req, Part, Rep, ReqIn, PartIn, RepIn> {
  readonly #id: string;
  readonly #request: OpeningRequest;
  #isFinished = false;
  #reply: Delivery | undefined;
  #failure: Error | undefined;
  #responder: UploadResponder | undefined;
  #credit = 0;
  #sequence = 0;
  #unacknowledged = 0;
  #wake: (() => void) | undefined;
  #livenessTimer: Timer | undefined;
  #hasReceivedFrame = false;

  constructor(
    private readonly deps: StreamCallerDependencies,
    readonly call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    readonly spec: UploadSpec<ReqIn, PartIn>,
    readonly events: StreamEvents,
  ) {
    this.#id = this.deps.uniqueId();
    const opener = { published: () => events.published(this.#id), fail: (error: TrunklineError) => this.fail(error) };
    this.#request = new OpeningRequest(deps, call, this.#id, spec.options, opener);
  }

  async run(): Promise<Rep> {
    const { call, spec } = this;
    const { inbox } = this.deps;
    const { signal } = spec.options;
    const source = iteratorOf<PartIn>(spec.parts);
    if (source === undefined)
      throw new TrunklineError('MISUSE', `${call.name}: the parts of an upload must be an iterable`);
    try {
      if (signal?.aborted === true) throw abortedError(call.name, signal);
      this.events.opening();
      signal?.addEventListener('abort', this.#onAbort, { once: true });
      inbox.receive(this.#id, (frame) => this.#receive(frame));
      const reply = this.deps.sendPipeline.run(
        'upload',
        call,
        spec.value,
        spec.options,
        async ({ payload, headers }) => {
          this.#packAndSend(payload as ReqIn, headers).catch((reason: unknown) => {
            this.fail(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
          });
          if (spec.deadline.connecting !== undefined) await this.#unlessFinished(spec.deadline.connecting);
          spec.deadline.sending();
          const frame = await this.#exchange(source);
          if (headerText(frame.headers, HEADER.frame) === 'error') throw responseError(call.name, frame);
          return await spec.deadline.restarted().decoding(decodePayload(call.reply, frame, this.deps));
        },
      );
      return (await spec.deadline.watch(reply)) as Rep;
    } finally {
      this.fail(abortedError(call.name, signal)); // In case an interceptor did not wait for the reply.
      closeIterator(source);
      this.#livenessTimer?.cancel();
      inbox.forget(this.#id);
      signal?.removeEventListener('abort', this.#onAbort);
      this.events.closed();
    }
  }

  /** Fails the upload and cancels the responder. */
  fail(error: TrunklineError): void {
    if (this.#isFinished) return;
    this.#failure = this.#request.explain(error);
    if (this.#responder !== undefined) this.#request.sendFrame(cancelFrame(this.#responder, this.#responder.streamId));
    else this.#request.cancel();
    this.#end();
  }

  readonly #onAbort = (): void => this.fail(abortedError(this.call.name, this.spec.options.signal));

  async #packAndSend(payload: ReqIn, headers: Map<string, Uint8Array>): Promise<void> {
    const { call, spec } = this;
    const { encoder, claimOrder } = this.deps;
    claimOrder.waiting.check(call.name);
    const packed = encoder.pack(call.request, call.name, payload, headers);
    const send = (value: Uint8Array): Promise<void> => this.#sendRequest(value, headers);
    await claimOrder.after(call, spec.options.key, packed, send, isPromise(packed) ? 0 : packed.byteLength);
  }

  async #sendRequest(value: Uint8Array, headers: Map<string, Uint8Array>): Promise<void> {
    const { call, spec } = this;
    if (spec.deadline.connecting !== undefined) await spec.deadline.connecting;
    if (!this.#isFinished) await setUpCall(this.deps, call, spec.deadline);
    if (this.#isFinished) return;
    this.#request.send(value, headers, spec.deadline);
  }

  /** Sends the parts and waits for the reply, which may arrive before the last part is sent. */
  async #exchange(source: AsyncIterator<PartIn> | Iterator<PartIn>): Promise<Delivery> {
    let hasMore = true;
    while (!this.#isFinished) {
      const isPaced = this.#unacknowledged > 0 && this.deps.batcher.hasFrameBacklog;
      if (!hasMore || isPaced || this.#sequence >= this.#credit) await this.#waitForResponder();
      else hasMore = await this.#sendNext(source);
    }
    if (this.#reply === undefined) throw this.#failure ?? abortedError(this.call.name, this.spec.options.signal);
    return this.#reply;
  }

  /**
   * Sends one part, and resolves with whether more may follow. An error from the source is also sent to the responder.
   */
  async #sendNext(source: AsyncIterator<PartIn> | Iterator<PartIn>): Promise<boolean> {
    const { call } = this;
    try {
      const next = await this.#unlessFinished((async () => await source.next())());
      if (next === undefined) return false;
      if (next.done === true) {
        this.#send(FRAME.end, EMPTY_BYTES, this.#headers());
        return false;
      }
      const checking = checkSentRequest(() => this.deps.validator?.check(call.part, call.name, next.value));
      const checked = isPromise(checking) ? await this.#unlessFinished(checking) : checking;
      if (checking !== undefined && checked === undefined) return false;
      const headers = this.#headers();
      const encoded = this.deps.encoder.encode(call.part, call.name, checked ?? next.value, headers);
      this.#send(FRAME.item, encoded, headers);
      return true;
    } catch (reason) {
      if (this.#responder !== undefined) this.#request.sendFrame(errorFrame(this.#responder, this.#headers(), reason));
      this.#end();
      throw reason;
    }
  }

  #headers(): Map<string, Uint8Array> {
    return new Map([
      [HEADER.correlationId as string, utf8(this.#responder?.streamId ?? '')],
      [HEADER.sequence as string, utf8(String(this.#sequence))],
    ]);
  }

  /** Frames are awaited only while the process has a backlog of them. Otherwise the credit bounds those in flight. */
  #send(kind: Uint8Array, value: Uint8Array, headers: Map<string, Uint8Array>): void {
    if (this.#responder === undefined) return;
    this.#sequence += 1;
    this.#unacknowledged += 1;
    headers.set(HEADER.frame, kind);
    const { channel, partition } = this.#responder;
    this.deps.batcher.post({ channel, partition, value, headers }, this.#onSent, 'frame');
  }

  readonly #onSent = (error?: TrunklineError): void => {
    this.#unacknowledged -= 1;
    if (error !== undefined) this.fail(error);
    else if (this.#unacknowledged === 0) this.#wake?.();
  };

  /** Waits until the responder consumes another part or replies, or the engine has acknowledged every part. */
  async #waitForResponder(): Promise<void> {
    const { deadline } = this.spec;
    const { timeoutMs } = deadline;
    const timer = this.deps.clock.after(this.#responder === undefined ? deadline.remainingMs : timeoutMs, () => {
      const isAccepted = this.#responder !== undefined;
      const what = isAccepted
        ? 'the responder neither consumed a part nor replied'
        : 'no responder accepted the upload';
      const advice = isAccepted ? 'is it running, or does it need a longer timeoutMs?' : 'is a responder running?';
      const detail = `${this.call.name}: ${what} within ${timeoutMs} ms; ${advice}`;
      this.fail(new TrunklineError('TIMED_OUT', detail));
    });
    await new Promise<void>((resolve) => (this.#wake = resolve));
    timer.cancel();
  }

  /** Resolves with the result, or with undefined if the upload finishes first. */
  #unlessFinished<T>(result: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#wake = () => {
        if (this.#isFinished) resolve(undefined);
      };
      result.then(resolve, reject);
    });
  }

  #receive(frame: Delivery): void {
    const { headers } = frame;
    const streamId = headerText(headers, HEADER.streamId);
    const address = parseReplyTo(headers);
    if (this.#isFinished || address === undefined || streamId === undefined || streamId.length > STREAM_ID_LENGTH_MAX)
      return;
    if (streamId === this.#responder?.streamId) this.#hasReceivedFrame = true;
    this.#responder ??= this.#bind({ ...address, streamId });
    // A second responder also received the request. The parts go to the first one.
    if (streamId !== this.#responder.streamId) return this.#request.sendFrame(cancelFrame(address, streamId));
    if (headerText(headers, HEADER.frame) !== 'credit') {
      this.#reply = frame;
      return this.#end();
    }
    const credit = Math.min(headerNumber(headers, HEADER.credit) ?? 0, this.#sequence + CREDIT_MAX);
    if (credit <= this.#credit) return;
    this.#credit = credit;
    this.#wake?.();
  }

  #bind(responder: UploadResponder): UploadResponder {
    this.#request.answered();
    this.events.responded();
    this.#checkLiveness(responder, 0);
    return responder;
  }

  /**
   * Sends heartbeats, however slow the source is, and detects a responder that crashed. It counts checks instead of
   * elapsed time, so that after this process was blocked, the frames that arrived meanwhile are read before the next
   * check.
   */
  #checkLiveness(responder: UploadResponder, silentMs: number): void {
    const { clock, limits } = this.deps;
    const intervalMs = Math.min(HEARTBEAT_MS, this.spec.deadline.timeoutMs / 3);
    this.#hasReceivedFrame = false;
    this.#livenessTimer = clock.after(intervalMs, () => {
      const sinceMs = this.#hasReceivedFrame ? 0 : silentMs + intervalMs;
      if (sinceMs >= Math.max(limits.streamSilenceMs, 2 * intervalMs)) {
        const detail = `${this.call.name}: the responder sent nothing for ${sinceMs} ms in the middle of the upload; retry the upload`;
        return this.fail(new TrunklineError('STREAM_BROKEN', detail));
      }
      this.#request.sendFrame(creditFrame(responder, responder.streamId, 1));
      this.#checkLiveness(responder, sinceMs);
    });
  }

  #end(): void {
    this.#isFinished = true;
    this.#wake?.();
  }
}
