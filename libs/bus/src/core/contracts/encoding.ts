import { utf8 } from '@trunkline/kernel';
import type { Codec } from './codec.js';
import { TrunklineError } from '../errors/error.js';
import { isBytes, typeName } from '../options/input-types.js';
import { errorMessage } from '../errors/thrown-value.js';

/** Wraps a payload that is already encoded, so that it is not encoded twice. */
export class EncodedPayload {
  constructor(readonly bytes: Uint8Array) {}
}

/** The encoded form of `undefined`, recognized by identity. It is sent with the header `tl-undefined`. */
export const UNDEFINED_PAYLOAD = utf8('null');

/** Throws `ENCODE_FAILED` for `undefined`, which only calls may carry: in an event or job it is a mistake. */
export function requirePayload(channel: string, value: Uint8Array | null): void {
  if (value === UNDEFINED_PAYLOAD) {
    throw new TrunklineError('ENCODE_FAILED', `${channel}: the payload of an event or job must not be undefined`);
  }
}

/** The bytes of a payload. Throws `ENCODE_FAILED`, or the `TrunklineError` of the codec. */
export function encodePayload<In>(codec: Codec<unknown, In>, channel: string, payload: In): Uint8Array {
  if (payload === undefined && codec.decodeUndefined !== undefined) return UNDEFINED_PAYLOAD;
  try {
    const bytes = codec.encode(payload);
    if (isBytes(bytes)) return bytes;
    throw new TypeError(`the codec must produce a Uint8Array, got ${typeName(bytes)}`);
  } catch (reason) {
    if (reason instanceof TrunklineError) throw reason;
    throw new TrunklineError('ENCODE_FAILED', `${channel}: ${errorMessage(reason)}`, { cause: reason });
  }
}
