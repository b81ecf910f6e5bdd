import { EMPTY_BYTES, protectIfKept, utf8 } from '@trunkline/kernel';
import { type PayloadCopy, type PayloadOwner, addTicket, storePayload } from '../../core/messages/claims.js';
import type { Codec } from '../../core/contracts/codec.js';
import type { BusContext } from '../../core/context.js';
import type { EngineCombination } from '../../core/engine.js';
import { tooLarge, TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { isBytes, typeName } from '../../core/options/input-types.js';
import { errorMessage } from '../../core/errors/thrown-value.js';

const TRUE = utf8('true');

/** Wraps a payload that is already encoded, so that it is not encoded twice. */
export class EncodedPayload {
  constructor(readonly bytes: Uint8Array) {}
}

/** The encoded form of `undefined`, recognized by identity. It is sent with the header `tl-undefined`. */
export const UNDEFINED_PAYLOAD = utf8('null');

/** Encodes payloads and sets the headers that describe them. */
export class PayloadEncoder {
  readonly #contentTypes = new Map<string, Uint8Array>();
  readonly #combination: EngineCombination | undefined;

  constructor(private readonly settings: Pick<BusContext, 'claims' | 'limits' | 'engine'>) {
    this.#combination = settings.engine.capabilities.combination;
  }

  /**
   * Returns the message value for a payload. A large payload goes to the claim store first, if the bus has one: the
   * value is then empty and the headers hold the ticket. Throws `ENCODE_FAILED` or `MESSAGE_TOO_LARGE`.
   */
  pack<In>(
    codec: Codec<unknown, In>,
    channel: string,
    payload: In | EncodedPayload,
    headers: Map<string, Uint8Array>,
    owner?: PayloadOwner,
    onClaimed?: (copy: PayloadCopy) => void,
  ): Uint8Array | Promise<Uint8Array> {
    const { claims } = this.settings;
    if (claims === undefined) return this.encode(codec, channel, payload, headers);
    const value = this.#encode(codec, channel, payload, headers);
    const isSmall = value.byteLength <= Math.min(claims.overBytes, this.#maxBytes(channel));
    if (isSmall || value === UNDEFINED_PAYLOAD) return value;
    onClaimed?.({ bytes: value, queue: owner?.queue });
    return storePayload(claims, value, owner ?? {}).then((ticket) => {
      addTicket(headers, ticket);
      return EMPTY_BYTES;
    });
  }

  /** Like `pack`, but never uses the claim store. For stream items, upload parts and compacted topics. `alternative` replaces the advice to use it. */
  encode<In>(
    codec: Codec<unknown, In>,
    channel: string,
    payload: In | EncodedPayload,
    headers: Map<string, Uint8Array>,
    alternative?: string,
  ): Uint8Array {
    const value = this.#encode(codec, channel, payload, headers);
    const maxMessageBytes = this.#maxBytes(channel);
    if (value.byteLength > maxMessageBytes) throw tooLarge(channel, value.byteLength, maxMessageBytes, alternative);
    return value;
  }

  /** One part of a combined engine may accept less than the bus's limit. */
  #maxBytes(channel: string): number {
    const { maxMessageBytes } = this.settings.limits;
    const role = this.#combination?.roleOf(channel);
    if (role === undefined) return maxMessageBytes;
    return Math.min(maxMessageBytes, this.#combination!.engines[role].capabilities.maxMessageBytes);
  }

  #encode<In>(
    codec: Codec<unknown, In>,
    channel: string,
    payload: In | EncodedPayload,
    headers: Map<string, Uint8Array>,
  ): Uint8Array {
    const value = payload instanceof EncodedPayload ? payload.bytes : encodePayload(codec, channel, payload);
    if (value === UNDEFINED_PAYLOAD) headers.set(HEADER.isUndefined, TRUE);
    headers.set(HEADER.contentType, cachedUtf8(this.#contentTypes, codec.contentType));
    return value;
  }
}

/** The bytes of a payload. Throws `ENCODE_FAILED`, or the `TrunklineError` of the codec. */
export function encodePayload<In>(codec: Codec<unknown, In>, channel: string, payload: In): Uint8Array {
  if (payload === undefined && codec.decodeUndefined !== undefined) return UNDEFINED_PAYLOAD;
  try {
    const bytes = codec.encode(payload);
    if (!isBytes(bytes)) throw new TypeError(`the codec must produce a Uint8Array, got ${typeName(bytes)}`);
    protectIfKept(bytes, codec.encode);
    // `bytes()` returns the caller's buffer, which the caller may refill before the engine has read it.
    return bytes === payload ? Uint8Array.prototype.slice.call(bytes) : bytes;
  } catch (reason) {
    if (reason instanceof TrunklineError) throw reason;
    throw new TrunklineError('ENCODE_FAILED', `${channel}: ${errorMessage(reason)}`, { cause: reason });
  }
}

/** Encodes `text` once per cache. */
export function cachedUtf8(cache: Map<string, Uint8Array>, text: string): Uint8Array {
  let encoded = cache.get(text);
  if (encoded === undefined) cache.set(text, (encoded = utf8(text)));
  return encoded;
}
