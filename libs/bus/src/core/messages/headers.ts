import { JOB_HEADER, JOB_LIMITS } from '@trunkline/job-store';
import { bytesEqual, fromUtf8, utf8 } from '@trunkline/kernel';
import type { MessageHeaders } from '../port/messages.js';
import { TrunklineError } from '../errors/error.js';
import { isBytes, typeName, wrongType } from '../options/input-types.js';

/**
 * The headers that the bus writes: CloudEvents in Kafka's binary binding (`ce_`), W3C trace context, and `tl-` for the
 * rest. Numbers are decimal strings, and times are milliseconds since the epoch.
 */
export const HEADER = {
  /** The codec's media type. */
  contentType: 'content-type',
  /** The version of an event's or job's payload, from 2 on. A message without it has version 1. */
  version: 'tl-version',
  /** The CloudEvents version, `1.0`. */
  ceSpecVersion: 'ce_specversion',
  /** The unique id of an event or job. */
  ceId: 'ce_id',
  /** The kind of an event, or else the contract's name. */
  ceType: 'ce_type',
  /** `/<service>` of the sender. */
  ceSource: 'ce_source',
  /** When the message was sent, in ISO 8601. */
  ceTime: 'ce_time',
  /** The payload's key in the claim store (the CloudEvents extension `dataref`). */
  ceDataRef: 'ce_dataref',
  /** The kind of an event. */
  eventKind: 'tl-event-kind',
  /** The topic that an event with a kind was published to. */
  eventTopic: 'tl-event-topic',
  /** The groups in which the publisher's own service handles the event's kind, separated by commas. */
  handledBy: 'tl-handled-by',
  /** On a prepared event: a relay must not create its topic. */
  external: 'tl-external',
  /** On a prepared event: the settings that its topic's contract states, as JSON, for a relay without the contract. */
  topicSettings: 'tl-topic',
  /** The size of a payload in the claim store. */
  claimBytes: 'tl-claim-bytes',
  /** The SHA-256 of a payload in the claim store, in hexadecimal. */
  claimSha256: 'tl-claim-sha256',
  /** W3C trace context. */
  traceParent: 'traceparent',
  /** W3C trace state. */
  traceState: 'tracestate',
  /** W3C baggage. */
  baggage: 'baggage',
  /** The id of the message that started this one's flow. A message without it is its own root. */
  rootId: 'tl-root-id',
  /** The id of the message whose handler sent this one. A reply has `tl-correlation-id` instead. */
  causeId: 'tl-cause-id',
  /** The payload is `undefined`. The value is JSON `null`, for readers that do not know this header. */
  isUndefined: 'tl-undefined',
  /** The `dedupeId` of a job with `dedupeMs: 0`. `idempotent` and the inbox identify the job by it. */
  dedupeId: 'tl-dedupe-id',
  /** The `dedupeId` of a job with a `dedupeMs` above 0. `idempotent` and the inbox identify the job by its `ce_id`. */
  windowId: 'tl-window-id',
  /** The job's `expiresAt`. */
  expiresAt: 'tl-expires-at',
  /** The id of a tracked job. */
  jobId: 'tl-job-id',
  /** Identifies one enqueue of a tracked job, because several jobs may have the same job id over time. */
  jobRun: 'tl-job-run',
  /** The `retry` option of a job, as JSON. */
  jobRetry: JOB_HEADER.retry,
  /** When a delayed job is due. */
  notBefore: 'tl-not-before',
  /** The destination channel of a delayed job. */
  delayFor: 'tl-delay-for',
  /** When a delayed job leaves its delay tier. */
  delayReady: 'tl-delay-ready',
  /** How many milliseconds late a delayed job may be. */
  delaySlack: 'tl-delay-slack',
  /** On a prepared job: the job store needs it in partition 0, which a sender without the contract cannot tell. */
  firstPartition: 'tl-first-partition',
  /** Which request a frame belongs to. */
  correlationId: 'tl-correlation-id',
  /** The reply address: `channel:partition` of a reply topic. */
  replyTo: 'tl-reply-to',
  /** A request that has not started by this time is dropped. */
  deadline: 'tl-deadline',
  /**
   * The type of a call's frame: `error`, `item`, `end`, `alive`, `credit` or `cancel`. Absent for a reply.
   */
  frame: 'tl-frame',
  /** Marks the copy of a routed request or reply, which a reader must not act on. For a request, it holds the reply address. */
  recorded: 'tl-recorded',
  /**
   * On a request: its caller's `record`, if that is `headers` or `false`, or `omitted` if a routed request exceeds the
   * budget for copies. On a recorded copy: its payload is omitted.
   */
  record: 'tl-record',
  /** On a recorded copy: when the original was sent. */
  sentAt: 'tl-sent-at',
  /** On an error frame: the responder has not started the request, and never will. */
  refused: 'tl-refused',
  /** On a request that a responder had started, and has appended again because it could not finish it. */
  requeued: 'tl-requeued',
  /** A frame's sequence number in its stream, starting at 0. */
  sequence: 'tl-sequence',
  /** On a request to drain a schedule: the queue that it shares. The workers of its other schedules report too. */
  drainQueue: 'tl-drain-queue',
  /** On a member's report to a drain: how many jobs it keeps leased without running them. */
  keptLeases: 'tl-kept-leases',
  /** The responder's id for a stream. It distinguishes two responders that received the same request. */
  streamId: 'tl-stream-id',
  /** The total number of items that the sender may have sent since the stream started. */
  credit: 'tl-credit',
  /** The idle timeout of a stream. */
  silenceMs: 'tl-silence-ms',
  /** The heartbeat interval of a stream's responder. */
  aliveMs: 'tl-alive-ms',
  /** The error code of a dead letter or an error response. */
  errorCode: 'tl-error-code',
  /** The error message, up to 2,000 characters in a dead letter and 4,000 in a response. */
  errorText: 'tl-error-text',
  /** The HTTP status of an error response, from 400 to 599. */
  errorStatus: 'tl-error-status',
  /** The body of an error response that is meant for clients, as JSON of up to 16 KiB. */
  errorBody: 'tl-error-body',
  /** The name of a dead letter's error. */
  errorClass: 'tl-error-class',
  /** The stack trace of a dead letter's error, with its causes. */
  errorStack: 'tl-error-stack',
  /** How many times a dead letter's handler ran. */
  errorAttempts: 'tl-error-attempts',
  /** When a dead letter's message first failed. */
  errorFirst: 'tl-error-first',
  /** When a dead letter's message last failed. */
  errorLast: 'tl-error-last',
  /** Marks the empty result of a job whose handler returned a value that could not be stored. It holds the reason. */
  dropped: 'tl-dropped',
  /** Marks a dead letter or an expiry notice that was too large to store in full. It holds the size of the original value. */
  truncatedFrom: 'tl-truncated-from',
  /** The channel of a dead letter's original message. */
  originChannel: 'tl-origin-channel',
  /** The partition of the original message. */
  originPartition: 'tl-origin-partition',
  /** The offset of the original message. */
  originOffset: 'tl-origin-offset',
  /** The timestamp of the original message. */
  originTimestamp: 'tl-origin-timestamp',
  /** The group in which the original message failed. */
  originGroup: 'tl-origin-group',
  /** Marks the dead letter of an event whose group is named like the workers of a queue. */
  originTopic: 'tl-origin-topic',
  /** On a marker in `<group>.redriven`: identifies the message whose redrives its `tl-redrives` counts. */
  originMessage: 'tl-origin-message',
  /**
   * The group that a redriven message is for. Other groups skip it. A redriven event does not return to its topic, so
   * there only old stored events have this header.
   */
  forGroup: 'tl-for-group',
  /** How many times the message was redriven. */
  redrives: 'tl-redrives',
  /** On a marker in `<group>.redriven`: the dead letter was discarded instead of redriven. On an error frame: the reply is no longer kept. */
  discarded: 'tl-discarded',
} as const;

export const TRACE_HEADERS = [HEADER.traceParent, HEADER.traceState, HEADER.baggage] as const;

/** Copies the trace context of one message to another. */
export function copyTraceContext(from: MessageHeaders, to: Map<string, Uint8Array>): void {
  for (const name of TRACE_HEADERS) {
    const value = from.get(name);
    if (value !== undefined) to.set(name, value);
  }
}

const VALID_NAME = /^[A-Za-z0-9_.-]{1,128}$/;
const RESERVED_NAME = /^(tl-|ce_|content-type$)/i;

/** Whether the `headers` option of a send accepts this name. */
export function isUserHeader(name: string): boolean {
  return VALID_NAME.test(name) && !RESERVED_NAME.test(name);
}

/** Adds the caller's headers. Throws `MISUSE` for an invalid or reserved name, or a value that is not text or bytes. */
export function addUserHeaders(
  to: Map<string, Uint8Array>,
  given: Readonly<Record<string, string | Uint8Array | undefined>>,
): void {
  if (typeName(given) !== 'Object') throw wrongType('headers', 'a plain object', given);
  for (const [name, value] of Object.entries(given)) {
    if (!VALID_NAME.test(name)) {
      throw new TrunklineError(
        'MISUSE',
        `header "${name.slice(0, 128)}": a name must have 1 to 128 characters from A-Z a-z 0-9 _ . -`,
      );
    }
    if (RESERVED_NAME.test(name)) {
      throw new TrunklineError(
        'MISUSE',
        `header "${name}": content-type and names that start with tl- or ce_ are reserved`,
      );
    }
    if (typeof value === 'string') to.set(name, utf8(value));
    else if (isBytes(value)) to.set(name, value);
    else if (value !== undefined) throw wrongType(`header "${name}"`, 'a string or a Uint8Array', value);
  }
}

/** The longest value of a header that holds a message's id. Every `channel/partition/offset` fits. */
const MAX_ID_BYTES = 280;

/** A header that holds a message's id. Undefined if it is absent, empty or too long. */
export function idHeader(headers: MessageHeaders, name: string): Uint8Array | undefined {
  const id = headers.get(name);
  return id !== undefined && id.byteLength > 0 && id.byteLength <= MAX_ID_BYTES ? id : undefined;
}

/** The bus adds these to a message that was already accepted, so they do not count against the limits. */
const UNCOUNTED_HEADERS = [
  HEADER.forGroup,
  HEADER.handledBy,
  HEADER.eventTopic,
  HEADER.firstPartition,
  HEADER.redrives,
  HEADER.rootId,
  HEADER.causeId,
  HEADER.delayFor,
  HEADER.jobRetry,
  JOB_HEADER.ifExists,
  JOB_HEADER.priority,
  JOB_HEADER.kind,
  JOB_HEADER.tenant,
  JOB_HEADER.set,
  JOB_HEADER.maxWaiting,
  JOB_HEADER.history,
  JOB_HEADER.corrects,
  JOB_HEADER.awaited,
];

/** Describes how the headers of a received message exceed the limits. Undefined if they do not. */
export function headerProblem(
  headers: MessageHeaders,
  limits: Readonly<Record<'maxHeaders' | 'maxHeaderBytes', number>>,
): string | undefined {
  if (headers.areWithin?.(limits.maxHeaders, limits.maxHeaderBytes) === true) return undefined;
  let total = 0;
  headers.forEach((value, name) => (total += name.length + value.byteLength)); // forEach allocates no entries.
  let count = headers.size;
  if (count <= limits.maxHeaders && total <= limits.maxHeaderBytes) return undefined;
  for (const name of UNCOUNTED_HEADERS) {
    const value = headers.get(name);
    const bytesMax = name === JOB_HEADER.history ? JOB_LIMITS.historyBytesMax : MAX_ID_BYTES;
    if (value === undefined || value.byteLength > bytesMax) continue;
    count -= 1;
    total -= name.length + value.byteLength;
  }
  if (count > limits.maxHeaders) return `${count} headers, over the limit of ${limits.maxHeaders} (limits.maxHeaders)`;
  if (total <= limits.maxHeaderBytes) return undefined;
  return `${total} bytes of headers, over the limit of ${limits.maxHeaderBytes} (limits.maxHeaderBytes)`;
}

const DIGITS_MAX = 16;
const DIGIT_ZERO = 0x30;

/** Parses a header that holds a non-negative integer. Undefined if it is absent or malformed. */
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

/** The inbox partition that a frame is sent to. */
export interface ReplyAddress {
  readonly channel: string;
  readonly partition: number;
}

/** `channel:partition`. */
export function replyTo({ channel, partition }: ReplyAddress): Uint8Array {
  return utf8(`${channel}:${partition}`);
}

/**
 * Parses a reply address. It is untrusted, so only inboxes are accepted: a caller cannot make a responder write
 * elsewhere.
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

/** A direct-mapped cache of parsed addresses, since the same callers send many requests. */
const knownAddresses: { readonly bytes: Uint8Array; readonly address: ReplyAddress }[] = [];

/** Encodes a string as a header value, truncated to `lengthMax` characters. */
export function boundedText(text: string, lengthMax: number): Uint8Array {
  return utf8(text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text);
}
