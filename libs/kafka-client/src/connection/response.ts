import {
  type AnyApi,
  type Decoded,
  type ReadLimits,
  Reader,
  readResponseBody,
  readResponseHeader,
} from '@trunkline/kafka-protocol';
import { KafkaError } from '../error.js';

/** Every response starts with a correlation ID. */
const MIN_RESPONSE_BYTES = 4;
/** The first two bytes of a TLS alert record, which appear where the size is expected (RFC 8446, 5.1). */
const TLS_ALERT = 0x1503;

/** Throws PROTOCOL_VIOLATION for a size prefix that is impossible or too large. */
export function checkResponseSize(size: number, maxResponseBytes: number): void {
  if (size >= MIN_RESPONSE_BYTES && size <= maxResponseBytes) return;
  const limit = size < MIN_RESPONSE_BYTES ? `the minimum is ${MIN_RESPONSE_BYTES}` : `the limit is ${maxResponseBytes}`;
  const tls = size >>> 16 === TLS_ALERT ? ' (it looks like a TLS alert, so this port may require TLS); set tls' : '';
  throw new KafkaError('PROTOCOL_VIOLATION', `a response of ${size} bytes was announced; ${limit}${tls}`, {
    ...(size > maxResponseBytes &&
      tls === '' && { advice: 'raise maxResponseBytes if responses of this size are expected' }),
  });
}

/** Reads the first four bytes of a response. The frame is at least that long. */
export function readCorrelationId(frame: Uint8Array): number {
  return (frame[0]! << 24) | (frame[1]! << 16) | (frame[2]! << 8) | frame[3]!;
}

/**
 * Decodes a response body, which must fill the frame. Byte and record fields are views of the frame.
 *
 * Throws ApiError MALFORMED for an invalid body, an impossible array length or trailing bytes. An ApiVersions response
 * that rejects the version is decoded as version 0 (KIP-511).
 */
export function readResponse<A extends AnyApi>(
  api: A,
  apiVersion: number,
  frame: Uint8Array,
  limits: ReadLimits,
): Decoded<A['response']> & object {
  const reader = new Reader(frame, 'response header', limits);
  readResponseHeader(reader, api, apiVersion);
  const body = readResponseBody(reader, api, apiVersion) as Decoded<A['response']> & object;
  if (reader.remaining > 0) throw reader.refuse(`${reader.remaining} unexpected trailing bytes`);
  return body;
}
