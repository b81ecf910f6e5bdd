import { bytesEqual, fromUtf8, utf8 } from '@trunkline/kernel';
import type { MessageHeaders } from './engine.js';
import { TrunklineError } from './error.js';
import { isBytes, typeName, wrongType } from './input-types.js';
import type { BusLimits } from './limits.js';

/**
 * The headers that the bus writes: CloudEvents in Kafka's binary binding (`ce_`), W3C trace context, and `tl-` for the
 * rest. Numbers are decimal text, times milliseconds since 1970.
 */
export const HEADER = {
  contentType: 'content-type',
  ceSpecVersion: 'ce_specversion',
  ceId: 'ce_id',
  ceType: 'ce_type',
  ceSource: 'ce_source',
  ceTime: 'ce_time',
  /** Where the payload lies when it is not in the message (CloudEvents' extension `dataref`). */
  ceDataRef: 'ce_dataref',
  claimBytes: 'tl-claim-bytes',
  claimSha256: 'tl-claim-sha256',
  traceParent: 'traceparent',
  traceState: 'tracestate',
  baggage: 'baggage',
  /** The payload is `undefined`. The value is JSON `null`, for readers that do not know this header. */
  isUndefined: 'tl-undefined',
  dedupeId: 'tl-dedupe-id',
  expiresAt: 'tl-expires-at',
  /** A delayed message: when it is due, where it goes then, when it leaves its rung, how late it may be. */
  notBefore: 'tl-not-before',
  delayFor: 'tl-delay-for',
  delayReady: 'tl-delay-ready',
  delaySlack: 'tl-delay-slack',
  /** Which request a frame belongs to. */
  correlationId: 'tl-correlation-id',
  /** Where frames go: `channel:partition` of an inbox. */
  replyTo: 'tl-reply-to',
  /** A request is dropped unrun after it. */
  deadline: 'tl-deadline',
  /** What an inbox or control message is: missing for a plain reply, else `error item end alive credit cancel`. */
  frame: 'tl-frame',
  /** A frame's number in its stream, from 0. */
  sequence: 'tl-sequence',
  /** The responder's name for a stream: two responders of one request are told apart by it. */
  streamId: 'tl-stream-id',
  /** Items that may have been sent so far, counted from the start of the stream. */
  credit: 'tl-credit',
  /** The longest silence of a stream. */
  silenceMs: 'tl-silence-ms',
  /** How often the responder of a stream says that it lives while it has nothing to send. */
  aliveMs: 'tl-alive-ms',
  errorCode: 'tl-error-code',
  errorText: 'tl-error-text',
  errorClass: 'tl-error-class',
  /** The stack trace of a dead letter's error, with its causes. */
  errorStack: 'tl-error-stack',
  errorAttempts: 'tl-error-attempts',
  errorFirst: 'tl-error-first',
  errorLast: 'tl-error-last',
  /** Marks a dead letter that was too large to store in full. It holds the size of the original value. */
  truncatedFrom: 'tl-truncated-from',
  originChannel: 'tl-origin-channel',
  originPartition: 'tl-origin-partition',
  originOffset: 'tl-origin-offset',
  originTimestamp: 'tl-origin-timestamp',
  originGroup: 'tl-origin-group',
  /** A message that went back for one group: others leave it out. */
  forGroup: 'tl-for-group',
  /** How often it came back from the dead letters. */
  redrives: 'tl-redrives',
} as const;

export const TRACE_HEADERS = [HEADER.traceParent, HEADER.traceState, HEADER.baggage] as const;

/** Copies the trace context of one message to another. */
export function copyTraceContext(from: MessageHeaders, to: Map<string, Uint8Array>): void {
  for (const name of TRACE_HEADERS) {
    const value = from.get(name);
    if (value !== undefined) to.set(name, value);
  }
}

/** Adds the caller's headers. Throws `MISUSE` for an invalid or reserved name, or a value that is not text or bytes. */
export function addUserHeaders(
  to: Map<string, Uint8Array>,
  given: Readonly<Record<string, string | Uint8Array>>,
): void {
  if (typeName(given) !== 'Object') throw wrongType('headers', 'a plain object', given);
  for (const [name, value] of Object.entries(given)) {
    if (!/^[A-Za-z0-9_.-]{1,128}$/.test(name)) {
      throw new TrunklineError('MISUSE', `header "${name.slice(0, 128)}": a name is 1 to 128 of A-Z a-z 0-9 _ . -`);
    }
    if (/^(tl-|ce_|content-type$)/i.test(name)) {
      throw new TrunklineError('MISUSE', `header "${name}": names that begin with tl- or ce_ are the bus's own`);
    }
    if (typeof value === 'string') to.set(name, utf8(value));
    else if (isBytes(value)) to.set(name, value);
    else throw wrongType(`header "${name}"`, 'a string or a Uint8Array', value);
  }
}

/** A redrive adds these to a message that was already accepted, so they do not count against the limits. */
const REDRIVE_HEADERS = [HEADER.forGroup, HEADER.redrives];
const REDRIVE_HEADER_BYTES_MAX = 256;

/** What is wrong with the headers of a message that came in, in words; undefined when they are within the limits. */
export function headerProblem(headers: MessageHeaders, limits: BusLimits): string | undefined {
  if (headers.areWithin?.(limits.maxHeaders, limits.maxHeaderBytes) === true) return undefined;
  let total = 0;
  headers.forEach((value, name) => (total += name.length + value.byteLength)); // Makes no pairs, for each message.
  let count = headers.size;
  if (count <= limits.maxHeaders && total <= limits.maxHeaderBytes) return undefined;
  for (const name of REDRIVE_HEADERS) {
    const value = headers.get(name);
    if (value === undefined || value.byteLength > REDRIVE_HEADER_BYTES_MAX) continue;
    count -= 1;
    total -= name.length + value.byteLength;
  }
  if (count > limits.maxHeaders) return `${count} headers, over the limit of ${limits.maxHeaders} (limits.maxHeaders)`;
  if (total <= limits.maxHeaderBytes) return undefined;
  return `${total} bytes of headers, over the limit of ${limits.maxHeaderBytes} (limits.maxHeaderBytes)`;
}

const DIGITS_MAX = 16;
const DIGIT_ZERO = 0x30;

/** A header that holds a whole number from 0 up, undefined when it is missing or something else. */
export function headerNumber(headers: MessageHeaders, name: string): number | undefined {
  const bytes = headers.get(name);
  if (bytes === undefined || bytes.byteLength === 0 || bytes.byteLength > DIGITS_MAX) return undefined;
  let value = 0;
  for (let at = 0; at < bytes.byteLength; at++) {
    const digit = bytes[at]! - DIGIT_ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return Number.isSafeInteger(value) ? value : undefined;
}

/** Where a frame goes. */
export interface ReplyAddress {
  readonly channel: string;
  readonly partition: number;
}

/** `channel:partition`. */
export function replyTo({ channel, partition }: ReplyAddress): Uint8Array {
  return utf8(`${channel}:${partition}`);
}

/**
 * Reads a reply address. Untrusted: only inboxes are accepted, so that nobody makes a responder write elsewhere.
 */
export function parseReplyTo(headers: MessageHeaders): ReplyAddress | undefined {
  const bytes = headers.get(HEADER.replyTo);
  if (bytes === undefined || bytes.byteLength > ADDRESS_BYTES_MAX) return undefined;
  let hash = bytes.byteLength;
  for (let at = 0; at < bytes.byteLength; at++) hash = (Math.imul(hash, 31) + bytes[at]!) | 0;
  const slot = (hash ^ (hash >>> 11)) & (KNOWN_ADDRESSES_MAX - 1);
  const known = knownAddresses[slot];
  if (known !== undefined && bytesEqual(known.bytes, bytes)) return known.address;
  const [, channel, partition] = /^([a-zA-Z0-9._-]{1,243}\.inbox):(\d{1,4})$/.exec(fromUtf8(bytes)) ?? [];
  if (channel === undefined || partition === undefined) return undefined;
  const address = { channel, partition: Number(partition) };
  knownAddresses[slot] = { bytes: bytes.slice(), address };
  return address;
}

const ADDRESS_BYTES_MAX = 254;
const KNOWN_ADDRESSES_MAX = 256;

/** The addresses that asked last, one a place: a caller asks again. */
const knownAddresses: { readonly bytes: Uint8Array; readonly address: ReplyAddress }[] = [];

/** Text of at most `lengthMax` characters, as a header's value. */
export function boundedText(text: string, lengthMax: number): Uint8Array {
  return utf8(text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text);
}
