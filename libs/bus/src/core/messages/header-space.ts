import type { BusLimits } from '../options/limits.js';
import type { OutgoingMessage } from '../port/messages.js';

/** Space for two optional headers, and for those that a job gains after it was built, by tracking and in a delay log. */
const LATER_HEADERS = 5;
const LATER_HEADER_BYTES = 512;
/** By default, a Kafka topic accepts batches of just over 1 MiB, including the key, the headers and the framing. */
const DEFAULT_BATCH_BYTES = 1_048_576;
const NEAR_BATCH_LIMIT_BYTES = 2_048;
/** Far more than all the headers that the bus itself gives a message. */
const MAX_OWN_HEADER_BYTES = 16_384;

/**
 * Whether up to two optional headers of `addedBytes` cannot take a complete message over a limit. Receivers do not
 * count them, but an outbox's relay does when it checks a stored message. `hasOwnHeadersOnly` usually saves measuring
 * the others.
 */
export function hasHeaderSpace(
  { key, value, headers }: OutgoingMessage,
  { maxHeaders, maxHeaderBytes }: Pick<BusLimits, 'maxHeaders' | 'maxHeaderBytes'>,
  addedBytes: number,
  hasOwnHeadersOnly: boolean,
): boolean {
  if (headers.size + LATER_HEADERS > maxHeaders) return false;
  const bodyBytes = (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
  const isSmall = bodyBytes + MAX_OWN_HEADER_BYTES < DEFAULT_BATCH_BYTES;
  if (hasOwnHeadersOnly && isSmall && maxHeaderBytes >= MAX_OWN_HEADER_BYTES) return true;
  let headerBytes = addedBytes;
  headers.forEach((header, name) => (headerBytes += name.length + header.byteLength));
  if (headerBytes + LATER_HEADER_BYTES > maxHeaderBytes) return false;
  return Math.abs(headerBytes + bodyBytes - DEFAULT_BATCH_BYTES) > NEAR_BATCH_LIMIT_BYTES;
}
