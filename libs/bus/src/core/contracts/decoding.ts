import { fromUtf8 } from '@trunkline/kernel';
import { type ClaimCheck, ticketOf } from '../messages/claims.js';
import { type Codec, type PayloadOrigin, acceptsContentType, isPromise } from './codec.js';
import type { Delivery, EngineCapabilities } from '../engine.js';
import { TrunklineError } from '../errors/error.js';
import { HEADER, headerProblem } from '../messages/headers.js';
import type { BusLimits } from '../options/limits.js';
import { equalsAscii } from '../messages/message.js';
import { errorMessage } from '../errors/thrown-value.js';
import { codecOfVersion, requireKnownVersion } from './message-version.js';

/** The settings that decoding depends on. */
export interface DecoderSettings {
  readonly limits: BusLimits;
  readonly claims: ClaimCheck | undefined;
  readonly asBuffer: EngineCapabilities['asBuffer'];
}

/**
 * Decodes a delivery's payload, fetching it from the claim store if necessary. Throws or rejects with `DECODE_FAILED`,
 * `INVALID_PAYLOAD` or `PAYLOAD_LOST`, which are permanent, or with the retriable `STORE_UNAVAILABLE`, from
 * the claim store or the codec, or for a version that the codec does not know.
 *
 * A content type that the codec does not accept is an error. A message without one is decoded with the contract's
 * codec, because other clients of the log need not set the header, or may leave it empty.
 */
export function decodePayload<T>(
  newest: Codec<T, never>,
  delivery: Delivery,
  settings: DecoderSettings,
): T | Promise<T> {
  const { value, headers, channel } = delivery;
  const problem = headerProblem(headers, settings.limits);
  if (problem !== undefined) throw new TrunklineError('DECODE_FAILED', `${channel}: ${problem}`);
  const codec = codecOfVersion(newest, headers, channel);
  const header = headers.get(HEADER.contentType);
  const origin = header !== undefined && equalsAscii(header, codec.contentType) ? 'own' : 'foreign';
  const contentType = origin === 'own' ? undefined : rejectedContentType(codec, header);
  if (contentType !== undefined) {
    // A codec that reads every version, such as `text()`, still cannot read a newer one in another format.
    requireKnownVersion(newest, headers, channel);
    const detail = `content-type is ${contentType.slice(0, 100)}, but the contract expects ${codec.contentType}`;
    throw new TrunklineError('DECODE_FAILED', `${channel}: ${detail}`);
  }
  const { asBuffer } = settings;
  const ticket = ticketOf(headers, channel);
  if (ticket !== undefined) {
    if (settings.claims !== undefined)
      return settings.claims
        .get(ticket)
        .then((stored) => decoded(codec, asBuffer?.(stored, channel) ?? stored, channel, origin));
    const detail = 'the payload is in a claim store, but this bus has none; set the same claims option as its sender';
    throw new TrunklineError('DECODE_FAILED', `${channel}: ${detail}`);
  }
  if (value === null)
    throw new TrunklineError(
      'DECODE_FAILED',
      `${channel}: the message has no value, and the contract does not allow tombstones`,
    );
  const isUndefined = equalsAscii(value, 'null') && headers.has(HEADER.isUndefined);
  return decoded(codec, asBuffer?.(value, channel) ?? value, channel, origin, isUndefined);
}

function decoded<T>(
  codec: Codec<T, never>,
  value: Uint8Array,
  channel: string,
  origin: PayloadOrigin,
  isUndefined = false,
): T | Promise<T> {
  try {
    const payload =
      isUndefined && codec.decodeUndefined !== undefined
        ? codec.decodeUndefined()
        : codec.needsOrigin === true
          ? codec.decode(value, origin)
          : codec.decode(value);
    return isPromise(payload) ? payload.catch((reason: unknown) => fail(channel, reason)) : payload;
  } catch (reason) {
    return fail(channel, reason);
  }
}

/** The message's content type if the codec does not accept it; otherwise undefined. */
function rejectedContentType(codec: Codec<unknown, never>, header: Uint8Array | undefined): string | undefined {
  if (header === undefined || header.byteLength === 0) return undefined;
  const contentType = fromUtf8(header);
  return acceptsContentType(codec, contentType) ? undefined : contentType;
}

function fail(channel: string, reason: unknown): never {
  if (reason instanceof TrunklineError) throw reason;
  throw new TrunklineError('DECODE_FAILED', `${channel}: ${errorMessage(reason).slice(0, 500)}`, { cause: reason });
}
