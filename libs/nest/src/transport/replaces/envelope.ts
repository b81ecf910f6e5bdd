import { NatsRecord, type ReadPacket, RmqRecord } from '@nestjs/microservices';
import { HEADER, type Message, TrunklineError } from '@trunkline/bus';
import { isUserHeader } from '@trunkline/bus/engine';
import { fromUtf8 } from '@trunkline/kernel';
import { misuse } from '../../errors.js';

/** Holds an {@link Envelope} as JSON. It has no `tl-` prefix, so that the copies of a call omit it. */
const ENVELOPE_HEADER = 'nest-envelope';

type Fields = Record<string, unknown>;

/** The parts of a packet that a message's name and plain headers cannot express. Most packets have none. */
interface Envelope {
  /** A pattern that is not a valid topic name. */
  pattern?: string;
  /** The options of an `RmqRecord`, apart from its headers. */
  properties?: Fields;
  /** The headers whose value is not one string, or whose name the bus does not accept. */
  headers?: Fields;
}

/** A packet, ready for `publish` or `request`. */
export interface UnwrappedPacket {
  readonly payload: unknown;
  readonly headers?: Record<string, string>;
  /** The `expiration` of an `RmqRecord`. */
  readonly expirationMs?: number | undefined;
}

/** Separates the payload from metadata and record options. Throws `UNSUPPORTED` or `MISUSE` for an unusable option. */
export function unwrap({ data, metadata }: ReadPacket, defaults?: Fields, pattern?: string): UnwrappedPacket {
  const isRecord = data instanceof RmqRecord || data instanceof NatsRecord;
  if (!isRecord && (metadata ?? defaults ?? pattern) === undefined) return { payload: data };
  const { headers: own, ...properties }: Fields =
    data instanceof RmqRecord
      ? { ...data.options }
      : { headers: data instanceof NatsRecord ? natsFields(data.headers) : undefined };
  if (properties['CC'] !== undefined || properties['BCC'] !== undefined)
    throw new TrunklineError('UNSUPPORTED', 'the record options CC and BCC need an exchange; emit to each pattern');
  const all = Object.entries({ ...defaults, ...metadata, ...(own as Fields | undefined) });
  const others = all.filter((entry) => !isPlain(entry));
  const envelope: Envelope = {
    ...(pattern !== undefined && { pattern }),
    ...(Object.keys(properties).length > 0 && { properties }),
    ...(others.length > 0 && { headers: Object.fromEntries(others) }),
  };
  const headers = Object.fromEntries(all.filter(isPlain));
  if (Object.keys(envelope).length > 0) headers[ENVELOPE_HEADER] = JSON.stringify(envelope);
  return { payload: isRecord ? data.data : data, headers, expirationMs: expirationOf(properties['expiration']) };
}

/** The envelope of a received message. Any sender can write it, so invalid parts are ignored. */
export function envelopeOf(message: Message): Envelope {
  const text = message.header(ENVELOPE_HEADER);
  if (text === undefined) return {};
  try {
    const { pattern, properties, headers } = JSON.parse(text, reviveBuffer) as Fields;
    return {
      ...(typeof pattern === 'string' && { pattern }),
      ...(typeof properties === 'object' && { properties: { ...properties } }),
      ...(typeof headers === 'object' && { headers: { ...headers } }),
    };
  } catch {
    return {};
  }
}

/** The metadata and headers that the sending application has set, or undefined if there are none. */
export function applicationHeaders(message: Message): Fields | undefined {
  const { headers } = message;
  const entries = headers.has(ENVELOPE_HEADER) ? Object.entries(envelopeOf(message).headers ?? {}) : [];
  for (const name of headers.keys()) if (isPlainName(name)) entries.push([name, fromUtf8(headers.get(name)!)]);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function isPlain(entry: [string, unknown]): entry is [string, string] {
  return typeof entry[1] === 'string' && isPlainName(entry[0]);
}

/** The `kafka_` headers hold the reply address of a caller without `replaces`. */
function isPlainName(name: string): boolean {
  // Most headers are the bus's, and need no regular expression.
  if (name === HEADER.contentType || name.startsWith('tl-')) return false;
  return isUserHeader(name) && name !== ENVELOPE_HEADER && !name.startsWith('kafka_');
}

function natsFields(headers: Fields | Iterable<[string, unknown]> | undefined): Fields | undefined {
  if (!headers || !(Symbol.iterator in headers)) return headers;
  const single = (values: unknown): unknown => (Array.isArray(values) && values.length === 1 ? values[0] : values);
  return Object.fromEntries(Array.from(headers, ([name, values]) => [name, single(values)]));
}

function expirationOf(expiration: unknown): number | undefined {
  if (expiration === undefined) return undefined;
  const ms = Number(expiration);
  // RabbitMQ delivers a message with 0 if a consumer is free. Here it would always expire.
  if (Number.isSafeInteger(ms) && ms > 0) return ms;
  throw misuse(`the record option expiration must be 1 ms or more, got ${JSON.stringify(expiration)}`);
}

function reviveBuffer(_name: string, value: unknown): unknown {
  const { type, data }: Fields = Object(value);
  return type === 'Buffer' && Array.isArray(data) ? Buffer.from(data) : value;
}
