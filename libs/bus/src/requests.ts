import { EMPTY_BYTES, InFlightMap, utf8 } from '@trunkline/kernel';
import { Absence } from './absence.js';
import { controlChannel } from './channels.js';
import { isPromise } from './codec.js';
import { type Call, checkedTimeout } from './contract.js';
import { Emptiness } from './deadline.js';
import { decodePayload } from './decoding.js';
import type { Delivery, OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { cancelFrame, remoteError } from './frames.js';
import { HEADER } from './headers.js';
import type { Inbox } from './inbox.js';
import { headerText } from './message.js';
import type { RequestOptions } from './options.js';
import { PendingRequest, type RequestHost, aborted } from './pending-request.js';
import { checkMessage } from './send-checks.js';
import { type Sender, keyBytes } from './sender.js';

/** The caller's side of calls with one reply. */
export class Requests {
  readonly #pending = new InFlightMap<string, PendingRequest>();
  readonly #empty = new Emptiness(() => this.#pending.size === 0);
  readonly #host: RequestHost = {
    settled: (id) => {
      this.#pending.delete(id);
      this.inbox.forget(id);
      this.#empty.changed();
    },
    gaveUp: (pending, error) => this.#giveUp(pending, error),
  };

  readonly #absence: Absence<PendingRequest>;
  /** The last one written: requests of one millisecond share it. */
  #deadline = { atMs: -1, bytes: EMPTY_BYTES };

  constructor(
    readonly sender: Sender,
    readonly inbox: Inbox,
  ) {
    const waiting = (): Iterable<PendingRequest> => this.#pending.values();
    this.#absence = new Absence(sender.parts, waiting, (pending, error) => this.#giveUp(pending, error));
  }

  get pending(): number {
    return this.#pending.size;
  }

  /** Throws or rejects, as `PubSub.publish` does. */
  request<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: ReqIn,
    options: RequestOptions,
  ): Promise<Rep> {
    const timeoutMs = checkedTimeout(`request ${call.name}`, options.timeoutMs ?? call.timeoutMs);
    const result = this.sender.intercepted('request', call, value, options, async ({ payload, headers }) => {
      const packed = this.sender.pack(call.request, call.name, payload as ReqIn, headers);
      const bytes = isPromise(packed) ? await packed : packed;
      const frame = await this.#exchange(call, bytes, headers, timeoutMs, options);
      if (headerText(frame.headers, HEADER.frame) === 'error') throw remoteError(call.name, frame);
      return decodePayload(call.reply, frame, this.sender.parts);
    });
    return result as Promise<Rep>;
  }

  /** Asks once and lets `receive` have every answer, until the function that it resolves with is called. */
  async askAll<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: ReqIn,
    options: RequestOptions,
    timeoutMs: number,
    receive: (frame: Delivery) => void,
  ): Promise<() => void> {
    const { parts } = this.sender;
    const id = parts.uniqueId();
    await Promise.all([this.inbox.open() ?? DONE, parts.channels.ready(call) ?? DONE]);
    this.inbox.receive(id, receive);
    try {
      await this.sender.intercepted('request', call, value, options, async ({ payload, headers }) => {
        const bytes = await this.sender.pack(call.request, call.name, payload as ReqIn, headers);
        this.#address(headers, id, timeoutMs);
        const message = { channel: call.name, value: bytes, headers };
        checkMessage(message, parts.limits);
        await parts.outbox.send(message);
      });
    } catch (reason) {
      this.inbox.forget(id);
      throw reason;
    }
    return () => this.inbox.forget(id);
  }

  /** Resolves when no request waits for its answer. */
  idle(): Promise<void> {
    return this.#empty.wait();
  }

  /** Ends every request that waits: the bus closes. */
  close(): void {
    this.#absence.close();
    for (const pending of this.#pending.values()) {
      pending.fail(new TrunklineError('CLOSED', `${pending.call}: the bus was closed before the answer came`));
    }
  }

  #exchange(
    call: Call<unknown, unknown, never, never>,
    value: Uint8Array,
    headers: Map<string, Uint8Array>,
    timeoutMs: number,
    options: RequestOptions,
  ): Promise<Delivery> {
    const { parts } = this.sender;
    const { requestsPendingMax } = parts.limits;
    if (this.#pending.size >= requestsPendingMax) {
      const detail = `${call.name}: ${requestsPendingMax} requests wait for an answer (limits.requestsPendingMax)`;
      return Promise.reject(new TrunklineError('OVERLOADED', detail));
    }
    const { signal } = options;
    if (signal?.aborted === true) return Promise.reject(aborted(call.name, signal));
    return new Promise<Delivery>((resolve, reject) => {
      const id = parts.uniqueId();
      this.#address(headers, id, timeoutMs);
      const key = keyBytes(options.key);
      const { name: channel } = call;
      const message = key === undefined ? { channel, value, headers } : { channel, key, value, headers };
      checkMessage(message, parts.limits);
      const askedMs = parts.clock.monotonicMs();
      const pending = new PendingRequest(id, call.name, askedMs, call.everyone, signal, this.#host, resolve, reject);
      this.#pending.set(pending.id, pending);
      this.inbox.receive(pending.id, pending.answer);
      pending.await(parts.clock, timeoutMs);
      this.#absence.watch(call.name);
      const opening = this.inbox.open();
      const making = parts.channels.ready(call);
      if (opening === undefined && making === undefined) this.#send(pending, message);
      else void this.#sendLater(pending, message, opening, making);
    });
  }

  /** Where the answer goes, and until when. */
  #address(headers: Map<string, Uint8Array>, id: string, timeoutMs: number): void {
    headers.set(HEADER.correlationId, utf8(id));
    headers.set(HEADER.replyTo, this.inbox.address);
    const atMs = Math.ceil(this.sender.parts.clock.nowMs() + timeoutMs);
    if (atMs !== this.#deadline.atMs) this.#deadline = { atMs, bytes: utf8(String(atMs)) };
    headers.set(HEADER.deadline, this.#deadline.bytes);
  }

  /** When the inbox is not open yet, or the channel not made. */
  async #sendLater(
    pending: PendingRequest,
    message: OutgoingMessage,
    opening: Promise<void> | undefined,
    making: Promise<void> | undefined,
  ): Promise<void> {
    try {
      await Promise.all([opening ?? DONE, making ?? DONE]);
      const headers = new Map(message.headers).set(HEADER.replyTo, this.inbox.address); // Opening may change it.
      this.#send(pending, { ...message, headers });
    } catch (reason) {
      pending.fail(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
    }
  }

  #send(pending: PendingRequest, message: OutgoingMessage): void {
    if (!this.#pending.has(pending.id)) return;
    pending.wasSent = true;
    this.sender.parts.outbox.post(message, pending.sent);
  }

  /** Tells the responders too; whether that arrives is not waited for. */
  #giveUp(pending: PendingRequest, error: TrunklineError): void {
    pending.fail(error);
    if (!pending.wasSent) return;
    const frame = cancelFrame({ channel: controlChannel(pending.call) }, pending.id);
    this.sender.parts.outbox.send(frame).catch((reason: unknown) => {
      const said = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      this.sender.parts.logger.debug(`${pending.call}: a responder could not be told that its caller gave up`, {
        error: said,
      });
    });
  }
}

const DONE = Promise.resolve();
