import { EMPTY_BYTES, utf8 } from '@trunkline/kernel';
import { addTicket } from './claims.js';
import type { Codec } from './codec.js';
import type { Contract } from './contract.js';
import { EncodedPayload, UNDEFINED_PAYLOAD, encodePayload } from './encoding.js';
import type { DeliveryTransaction, OutgoingMessage } from './engine.js';
import { Outcomes, type SendFigures } from './figures.js';
import { HEADER, addUserHeaders, passTrace } from './headers.js';
import { type SendExchange, type SendKind, type SendNext, compose } from './interceptor.js';
import { DeliveredMessage } from './message.js';
import type { SendOptions } from './options.js';
import type { BusParts } from './parts.js';
import { tooLarge } from './outbox.js';
import { checkKey } from './send-checks.js';
import type { SendValidator } from './send-validator.js';
import { releaseStackFrames } from './stack-frames.js';

/** Turns payloads into messages: interceptors, codec, headers. The four verbs share it. */
export class Sender {
  /** Undefined unless `validateOnSend` is set. */
  readonly validator: SendValidator | undefined;
  readonly #contentTypes = new Map<string, Uint8Array>();
  readonly #types = new Map<string, Uint8Array>();
  readonly #figures = new Map<string, SendFigures>();
  readonly #source: Uint8Array;
  #timeMs = -1;
  #timeBytes: Uint8Array = EMPTY_BYTES;

  constructor(readonly parts: BusParts) {
    this.validator = parts.validator;
    this.#source = utf8(`/${parts.service}`);
  }

  /** What was sent, by contract. */
  get figures(): readonly SendFigures[] {
    return [...this.#figures.values()];
  }

  /** Runs `innermost` inside the interceptors of sends. */
  intercepted(
    kind: SendKind,
    contract: Contract,
    payload: unknown,
    options: SendOptions,
    innermost: SendNext,
  ): Promise<unknown> {
    checkKey(contract.name, options.key);
    const headers = new Map<string, Uint8Array>();
    if (options.cause !== undefined) passTrace(options.cause.headers, headers);
    if (options.headers !== undefined) addUserHeaders(headers, options.headers);
    const exchange: SendExchange = { kind, channel: contract.name, payload, headers, options };
    const { sendInterceptors, clock } = this.parts;
    const inner = this.validator?.before(contract, innermost) ?? innermost;
    const send = sendInterceptors.length === 0 ? inner : compose(sendInterceptors, inner);
    const { outcomes } = this.#figures.get(contract.name) ?? this.#firstOf(kind, contract.name);
    const beganMs = clock.monotonicMs();
    const failed = (reason: unknown): void => {
      releaseStackFrames(reason);
      outcomes.add(beganMs, reason);
    };
    let sending: Promise<unknown>;
    try {
      sending = send(exchange);
    } catch (reason) {
      failed(reason);
      throw reason;
    }
    // Beside the caller's promise: it settles no later for being timed.
    sending.then(() => outcomes.add(beganMs), failed);
    return sending;
  }

  #firstOf(kind: SendKind, channel: string): SendFigures {
    const figures = { kind, channel, outcomes: new Outcomes(this.parts.clock) };
    this.#figures.set(channel, figures);
    return figures;
  }

  /** Where a message goes that is not delayed: into the transaction of its cause, or to the engine. */
  send(message: OutgoingMessage, options: SendOptions): Promise<void> {
    const transaction = transactionOf(options);
    return transaction === undefined ? this.parts.outbox.send(message) : transaction.publish([message]);
  }

  /**
   * A payload's bytes and its content type in the headers. Throws `ENCODE_FAILED` or `MESSAGE_TOO_LARGE`. A large one may go
   * to the store of the bus first: then the message has no bytes, and its headers say where they are.
   */
  pack<In>(
    codec: Codec<unknown, In>,
    channel: string,
    payload: In | EncodedPayload,
    headers: Map<string, Uint8Array>,
  ): Uint8Array | Promise<Uint8Array> {
    const { claims, limits } = this.parts;
    if (claims === undefined) return this.encode(codec, channel, payload, headers);
    const value = this.#encoded(codec, channel, payload, headers);
    if (value === UNDEFINED_PAYLOAD || value.byteLength <= Math.min(claims.overBytes, limits.messageBytesMax))
      return value;
    return claims.put(value).then((ticket) => {
      addTicket(headers, ticket);
      return EMPTY_BYTES;
    });
  }

  /** The same for what never leaves the log: items of a stream. */
  encode<In>(
    codec: Codec<unknown, In>,
    channel: string,
    payload: In | EncodedPayload,
    headers: Map<string, Uint8Array>,
  ): Uint8Array {
    const value = this.#encoded(codec, channel, payload, headers);
    const { messageBytesMax } = this.parts.limits;
    if (value.byteLength > messageBytesMax) throw tooLarge(channel, value.byteLength, messageBytesMax);
    return value;
  }

  #encoded<In>(
    codec: Codec<unknown, In>,
    channel: string,
    payload: In | EncodedPayload,
    headers: Map<string, Uint8Array>,
  ): Uint8Array {
    const value = payload instanceof EncodedPayload ? payload.bytes : encodePayload(codec, channel, payload);
    if (value === UNDEFINED_PAYLOAD) headers.set(HEADER.isUndefined, TRUE);
    headers.set(HEADER.contentType, this.#known(this.#contentTypes, codec.contentType));
    return value;
  }

  /** The CloudEvents of a topic's or queue's message. */
  addCloudEvent(headers: Map<string, Uint8Array>, channel: string): void {
    headers.set(HEADER.ceSpecVersion, CE_SPEC_VERSION);
    headers.set(HEADER.ceId, utf8(this.parts.uniqueId()));
    headers.set(HEADER.ceType, this.#known(this.#types, channel));
    headers.set(HEADER.ceSource, this.#source);
    headers.set(HEADER.ceTime, this.#time(this.parts.clock.nowMs()));
  }

  /** Written once a millisecond: making it costs more than all other headers together. */
  #time(nowMs: number): Uint8Array {
    if (nowMs !== this.#timeMs) {
      this.#timeMs = nowMs;
      this.#timeBytes = utf8(new Date(nowMs).toISOString());
    }
    return this.#timeBytes;
  }

  #known(known: Map<string, Uint8Array>, text: string): Uint8Array {
    let bytes = known.get(text);
    if (bytes === undefined) {
      bytes = utf8(text);
      known.set(text, bytes);
    }
    return bytes;
  }
}

const CE_SPEC_VERSION = utf8('1.0');
const TRUE = utf8('true');

/** The transaction of the message that caused a send; undefined when that has none. */
export function transactionOf({ cause }: SendOptions): DeliveryTransaction | undefined {
  return cause instanceof DeliveredMessage ? cause.delivery.transaction : undefined;
}

/** The bytes of a key; undefined when none was given. */
export function keyBytes(key: string | Uint8Array | null | undefined): Uint8Array | undefined {
  return typeof key === 'string' ? utf8(key) : (key ?? undefined);
}
