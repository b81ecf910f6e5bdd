import { fromUtf8 } from '@trunkline/kernel';
import { type ClaimCheck, ticketOf } from './claims.js';
import { type Codec, acceptsContentType, isPromise } from './codec.js';
import type { Delivery } from './engine.js';
import { TrunklineError } from './error.js';
import { HEADER, headerProblem } from './headers.js';
import type { BusLimits } from './limits.js';
import { equalsAscii } from './message.js';
import { errorMessage } from './thrown-value.js';

/** What decoding needs of a bus. */
export interface DecoderSettings {
  readonly limits: BusLimits;
  readonly claims: ClaimCheck | undefined;
}

/**
 * A delivery's payload, out of the store when it lies there. Throws `DECODE_FAILED`, `INVALID_PAYLOAD` or `PAYLOAD_LOST`, or
 * rejects with them: none is worth another try. `STORE_UNAVAILABLE` is.
 *
 * A content type that the codec does not accept is an error. Without one the contract's codec reads it: other clients of
 * the log need not write ours.
 */
export function decodePayload<T>(
  codec: Codec<T, never>,
  delivery: Delivery,
  settings: DecoderSettings,
): T | Promise<T> {
  const { value, headers, channel } = delivery;
  const problem = headerProblem(headers, settings.limits);
  if (problem !== undefined) throw new TrunklineError('DECODE_FAILED', `${channel}: ${problem}`);
  const contentType = otherContentType(codec, headers.get(HEADER.contentType));
  if (contentType !== undefined) {
    const detail = `content-type is ${contentType.slice(0, 100)}, the contract says ${codec.contentType}`;
    throw new TrunklineError('DECODE_FAILED', `${channel}: ${detail}`);
  }
  const ticket = ticketOf(headers, channel);
  if (ticket !== undefined) {
    if (settings.claims !== undefined)
      return settings.claims.get(ticket).then((stored) => decoded(codec, stored, channel));
    const detail = 'its payload lies in a store, and this bus has none; give the bus the claims of its sender';
    throw new TrunklineError('DECODE_FAILED', `${channel}: ${detail}`);
  }
  if (value === null)
    throw new TrunklineError('DECODE_FAILED', `${channel}: no value, and the contract has no tombstones`);
  const isUndefined = equalsAscii(value, 'null') && headers.has(HEADER.isUndefined);
  return decoded(codec, value, channel, isUndefined);
}

function decoded<T>(codec: Codec<T, never>, value: Uint8Array, channel: string, isUndefined = false): T | Promise<T> {
  try {
    const payload = isUndefined && codec.decodeUndefined !== undefined ? codec.decodeUndefined() : codec.decode(value);
    return isPromise(payload) ? payload.catch((reason: unknown) => fail(channel, reason)) : payload;
  } catch (reason) {
    return fail(channel, reason);
  }
}

/** The content type when the codec does not accept it. */
function otherContentType(codec: Codec<unknown, never>, header: Uint8Array | undefined): string | undefined {
  if (header === undefined || equalsAscii(header, codec.contentType)) return undefined;
  const contentType = fromUtf8(header);
  return acceptsContentType(codec, contentType) ? undefined : contentType;
}

function fail(channel: string, reason: unknown): never {
  if (reason instanceof TrunklineError) throw reason;
  throw new TrunklineError('DECODE_FAILED', `${channel}: ${errorMessage(reason).slice(0, 500)}`, { cause: reason });
}
