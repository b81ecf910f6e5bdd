import { EMPTY_BYTES, type Timer, utf8 } from '@trunkline/kernel';
import { controlChannel } from './channels.js';
import { isPromise } from './codec.js';
import type { UploadCall } from './contract.js';
import { decodePayload } from './decoding.js';
import type { Delivery, OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { FRAME, cancelFrame, errorFrame, remoteError } from './frames.js';
import { HEADER, type ReplyAddress, headerNumber, parseReplyTo } from './headers.js';
import type { Inbox } from './inbox.js';
import { type Items, iteratorOf, leave } from './iterators.js';
import { headerText } from './message.js';
import type { RequestOptions } from './options.js';
import { aborted } from './pending-request.js';
import { checkMessage } from './send-checks.js';
import { type Sender, keyBytes } from './sender.js';
import { ALIVE_MS, CREDIT_MAX, STREAM_ID_LENGTH_MAX, creditFrame } from './stream-frames.js';
import type { StreamEvents } from './stream-reader.js';

/** What is uploaded, and how. */
export interface UploadSpec<ReqIn, PartIn> {
  readonly value: ReqIn;
  readonly parts: Items<PartIn>;
  readonly options: RequestOptions;
  readonly standstillMs: number;
}

/** Who takes the parts. */
interface Taker extends ReplyAddress {
  readonly streamId: string;
}

/**
 * The caller's side of one upload. The source is read as far as the responder's credit goes: a part that has no room there
 * is not even asked for.
 */
export class Upload<Req, Part, Rep, ReqIn, PartIn, RepIn> {
  readonly #id: string;
  #isOver = false;
  #reply: Delivery | undefined;
  #failure: Error | undefined;
  #taker: Taker | undefined;
  #credit = 0;
  #sequence = 0;
  #wasAsked = false;
  #wake: (() => void) | undefined;
  #listening: Timer | undefined;
  #isHeard = false;

  constructor(
    readonly sender: Sender,
    readonly inbox: Inbox,
    readonly call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    readonly spec: UploadSpec<ReqIn, PartIn>,
    readonly events: StreamEvents,
  ) {
    this.#id = sender.parts.uniqueId();
  }

  async run(): Promise<Rep> {
    const { call, spec, sender, inbox } = this;
    const { signal } = spec.options;
    const source = iteratorOf<PartIn>(spec.parts);
    if (source === undefined)
      throw new TrunklineError('MISUSE', `${call.name}: the parts of an upload are an iterable`);
    try {
      if (signal?.aborted === true) throw aborted(call.name, signal);
      this.events.opening();
      signal?.addEventListener('abort', this.#onAbort, { once: true });
      inbox.receive(this.#id, (frame) => this.#receive(frame));
      const reply = await sender.intercepted('upload', call, spec.value, spec.options, async ({ payload, headers }) => {
        this.#ask(payload as ReqIn, headers).catch((reason: unknown) => {
          this.fail(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
        });
        const frame = await this.#exchange(source);
        if (headerText(frame.headers, HEADER.frame) === 'error') throw remoteError(call.name, frame);
        return await decodePayload(call.reply, frame, sender.parts);
      });
      return reply as Rep;
    } finally {
      this.fail(aborted(call.name, signal)); // An interceptor did not wait for the answer.
      leave(source);
      this.#listening?.cancel();
      inbox.forget(this.#id);
      signal?.removeEventListener('abort', this.#onAbort);
      this.events.closed();
    }
  }

  /** Ends it from outside; the responder hears that nobody waits any more. */
  fail(error: Error): void {
    if (this.#isOver) return;
    this.#failure = error;
    if (this.#taker !== undefined) this.#tell(cancelFrame(this.#taker, this.#taker.streamId));
    else if (this.#wasAsked) this.#tell(cancelFrame({ channel: controlChannel(this.call.name) }, this.#id));
    this.#end();
  }

  readonly #onAbort = (): void => this.fail(aborted(this.call.name, this.spec.options.signal));

  async #ask(payload: ReqIn, headers: Map<string, Uint8Array>): Promise<void> {
    const { call, spec, sender, inbox } = this;
    const { channels, outbox, clock } = sender.parts;
    const value = await sender.pack(call.request, call.name, payload, headers);
    await Promise.all([inbox.open() ?? DONE, channels.ready(call) ?? DONE]);
    if (this.#isOver) return;
    headers.set(HEADER.correlationId, utf8(this.#id));
    headers.set(HEADER.replyTo, inbox.address);
    headers.set(HEADER.deadline, utf8(String(Math.ceil(clock.nowMs() + spec.standstillMs))));
    headers.set(HEADER.silenceMs, utf8(String(Math.ceil(spec.standstillMs))));
    const key = keyBytes(spec.options.key);
    const message = { channel: call.name, ...(key !== undefined && { key }), value, headers };
    checkMessage(message, sender.parts.limits);
    this.#wasAsked = true;
    await outbox.send(message);
  }

  /** Sends the parts and waits for the answer, which may come before the last of them. */
  async #exchange(source: AsyncIterator<PartIn> | Iterator<PartIn>): Promise<Delivery> {
    let isMore = true;
    while (!this.#isOver) {
      if (!isMore || this.#sequence >= this.#credit) await this.#word();
      else isMore = await this.#sendNext(source);
    }
    if (this.#reply === undefined) throw this.#failure ?? aborted(this.call.name, this.spec.options.signal);
    return this.#reply;
  }

  /** Sends one part. Resolves with whether there may be more. What the source throws is told to the responder, too. */
  async #sendNext(source: AsyncIterator<PartIn> | Iterator<PartIn>): Promise<boolean> {
    const { call, sender } = this;
    try {
      const next = await this.#orOver((async () => await source.next())());
      if (next === undefined) return false;
      if (next.done === true) {
        this.#send(FRAME.end, EMPTY_BYTES, this.#headers());
        return false;
      }
      const checking = sender.validator?.check(call.part, call.name, next.value);
      const checked = isPromise(checking) ? await this.#orOver(checking) : checking;
      if (checking !== undefined && checked === undefined) return false;
      const headers = this.#headers();
      this.#send(FRAME.item, sender.encode(call.part, call.name, checked ?? next.value, headers), headers);
      return true;
    } catch (reason) {
      if (this.#taker !== undefined) this.#tell(errorFrame(this.#taker, this.#headers(), reason));
      this.#end();
      throw reason;
    }
  }

  #headers(): Map<string, Uint8Array> {
    return new Map([
      [HEADER.correlationId as string, utf8(this.#taker?.streamId ?? '')],
      [HEADER.sequence as string, utf8(String(this.#sequence))],
    ]);
  }

  /** Not awaited one by one: as many are under way as the credit allows. */
  #send(kind: Uint8Array, value: Uint8Array, headers: Map<string, Uint8Array>): void {
    if (this.#taker === undefined) return;
    this.#sequence += 1;
    headers.set(HEADER.frame, kind);
    const { channel, partition } = this.#taker;
    this.sender.parts.outbox.post({ channel, partition, value, headers }, this.#sent);
  }

  readonly #sent = (error?: TrunklineError): void => {
    if (error !== undefined) this.fail(error);
  };

  /** Waits until the responder took another part, or answered. */
  async #word(): Promise<void> {
    const { standstillMs } = this.spec;
    const timer = this.sender.parts.clock.after(standstillMs, () => {
      const isTaken = this.#taker !== undefined;
      const what = isTaken ? 'its responder neither took a part nor answered' : 'nobody took it';
      const advice = isTaken ? 'is it running, or does it need a longer timeoutMs?' : 'is a responder running?';
      const detail = `${this.call.name}: ${what} within ${standstillMs} ms; ${advice}`;
      this.fail(new TrunklineError('TIMED_OUT', detail));
    });
    await new Promise<void>((resolve) => (this.#wake = resolve));
    timer.cancel();
  }

  /** The result, or undefined when the upload is over first. */
  #orOver<T>(result: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#wake = () => {
        if (this.#isOver) resolve(undefined);
      };
      result.then(resolve, reject);
    });
  }

  #receive(frame: Delivery): void {
    const { headers } = frame;
    const streamId = headerText(headers, HEADER.streamId);
    const address = parseReplyTo(headers);
    if (this.#isOver || address === undefined || streamId === undefined || streamId.length > STREAM_ID_LENGTH_MAX)
      return;
    if (streamId === this.#taker?.streamId) this.#isHeard = true;
    this.#taker ??= this.#taken({ ...address, streamId });
    // A second responder got the request as well: the parts go to the first.
    if (streamId !== this.#taker.streamId) return this.#tell(cancelFrame(address, streamId));
    if (headerText(headers, HEADER.frame) !== 'credit') {
      this.#reply = frame;
      return this.#end();
    }
    const credit = Math.min(headerNumber(headers, HEADER.credit) ?? 0, this.#sequence + CREDIT_MAX);
    if (credit <= this.#credit) return;
    this.#credit = credit;
    this.#wake?.();
  }

  #taken(taker: Taker): Taker {
    this.events.answered();
    this.#listen(taker, 0);
    return taker;
  }

  /**
   * Says now and then that this caller is still there, however slowly its parts come, and notices a responder that died. Looks
   * are counted, and not the time: after this process was busy itself, what came meanwhile is read before the next one.
   */
  #listen(taker: Taker, silentMs: number): void {
    const { clock, limits } = this.sender.parts;
    const everyMs = Math.min(ALIVE_MS, this.spec.standstillMs / 3);
    this.#isHeard = false;
    this.#listening = clock.after(everyMs, () => {
      const sinceMs = this.#isHeard ? 0 : silentMs + everyMs;
      if (sinceMs >= Math.max(limits.streamSilenceMs, 2 * everyMs)) {
        const detail = `${this.call.name}: its responder has been silent for ${sinceMs} ms, in the middle; upload it again`;
        return this.fail(new TrunklineError('STREAM_BROKEN', detail));
      }
      this.#tell(creditFrame(taker, taker.streamId, 1));
      this.#listen(taker, sinceMs);
    });
  }

  #end(): void {
    this.#isOver = true;
    this.#wake?.();
  }

  #tell(frame: OutgoingMessage): void {
    this.sender.parts.outbox.send(frame).catch((reason: unknown) => {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      this.sender.parts.logger.debug(`${this.call.name}: a responder could not be told of its caller`, { error });
    });
  }
}

const DONE = Promise.resolve();
