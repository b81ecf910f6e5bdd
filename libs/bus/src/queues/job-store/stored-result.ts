import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { Delivery, MessageHeaders } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';

/*
 * A job store keeps a result as bytes: the number of headers in one byte, then the name and the value of each header,
 * both preceded by their length in two bytes (big-endian), and then the encoded value.
 */

export function encodeResult(value: Uint8Array, headers: MessageHeaders): Uint8Array {
  const fields: Uint8Array[] = [];
  for (const [name, header] of headers) fields.push(utf8(name), header);
  const bytes = new Uint8Array(fields.reduce((sum, { length }) => sum + 2 + length, 1 + value.length));
  bytes[0] = headers.size;
  let at = 1;
  for (const field of fields) {
    bytes[at] = field.length >>> 8;
    bytes[at + 1] = field.length;
    bytes.set(field, at + 2);
    at += 2 + field.length;
  }
  bytes.set(value, at);
  return bytes;
}

/** Throws `DECODE_FAILED` for bytes that `encodeResult` did not write. */
export function decodeResult(queue: string, bytes: Uint8Array): Pick<Delivery, 'value' | 'headers'> {
  let at = 0;
  const take = (length: number): Uint8Array => {
    if (at + length > bytes.length) throw new TrunklineError('DECODE_FAILED', `${queue}: a stored result is truncated`);
    at += length;
    return bytes.subarray(at - length, at);
  };
  const field = (): Uint8Array => {
    const [high = 0, low = 0] = take(2);
    return take((high << 8) | low);
  };
  const headers = new Map<string, Uint8Array>();
  for (let [count = 0] = take(1); count > 0; count--) headers.set(fromUtf8(field()), field());
  return { value: bytes.subarray(at), headers };
}
