import type { Codec } from './codec.js';
import { errorMessage } from './error-text.js';
import { TrunklineError } from './error.js';

/** Takes the place of a payload that is already encoded, so that it is not encoded twice. */
export class EncodedPayload {
  constructor(readonly bytes: Uint8Array) {}
}

/** The bytes of a payload. Throws `ENCODE_FAILED`, or the `TrunklineError` of the codec. */
export function encodePayload<In>(codec: Codec<unknown, In>, channel: string, payload: In): Uint8Array {
  try {
    return codec.encode(payload);
  } catch (reason) {
    if (reason instanceof TrunklineError) throw reason;
    throw new TrunklineError('ENCODE_FAILED', `${channel}: ${errorMessage(reason)}`, { cause: reason });
  }
}
