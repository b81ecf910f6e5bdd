import type { Delivery, MessageHeaders, OutgoingMessage } from '@trunkline/bus';
import { utf8 } from '@trunkline/kernel';

/**
 * Marks a message whose value and error are JSON. Receivers follow it whatever their own `values` option is, so a client
 * and a server that disagree do not misread each other.
 */
export const VALUES_HEADER = 'tl-values';

/** A message in the kafkajs format, which Nest's Kafka transport passes to parsers, deserializers and contexts. */
export interface KafkaRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  /** Milliseconds since the Unix epoch, as a decimal string. */
  readonly timestamp: string;
  readonly offset: string;
  readonly attributes: number;
  readonly headers: Record<string, Buffer>;
}

/** The output of a serializer. */
export interface KafkaPacket {
  readonly key?: unknown;
  readonly value?: unknown;
  readonly partition?: unknown;
  readonly headers?: Readonly<Record<string, unknown>>;
}

type Received = Pick<Delivery, 'channel' | 'partition' | 'offset' | 'timestampMs' | 'headers'>;

export function recordOf(received: Received, key: Uint8Array | null, value: Uint8Array | null): KafkaRecord {
  // The object has no prototype, because a header can have any name.
  const headers = Object.create(null) as Record<string, Buffer>;
  for (const [name, bytes] of received.headers) headers[name] = buffer(bytes);
  return {
    topic: received.channel,
    partition: received.partition,
    key: key === null ? null : buffer(key),
    value: value === null ? null : buffer(value),
    timestamp: String(received.timestampMs),
    offset: String(received.offset),
    attributes: 0,
    headers,
  };
}

/** Builds the engine's message. `transportHeaders` take precedence over the packet's headers. */
export function outgoing(
  channel: string,
  packet: KafkaPacket,
  transportHeaders: MessageHeaders = new Map(),
): OutgoingMessage {
  const headers = new Map<string, Uint8Array>();
  for (const [name, value] of Object.entries(packet.headers ?? {})) {
    const bytes = bytesOf(value);
    // A handler may forward the headers that it received, but the marker describes only that message's value.
    if (bytes !== null && name !== VALUES_HEADER) headers.set(name, bytes);
  }
  for (const [name, value] of transportHeaders) headers.set(name, value);
  const key = bytesOf(packet.key);
  return { channel, value: bytesOf(packet.value), headers, ...(key !== null && { key }) };
}

/** Returns null for a missing value. An object that the serializer left unserialized is encoded as JSON. */
function bytesOf(value: unknown): Uint8Array | null {
  if (value === undefined || value === null) return null;
  if (value instanceof Uint8Array) return value;
  if (typeof value === 'object') return utf8(JSON.stringify(value));
  return utf8(String(value as string | number | boolean | bigint));
}

function buffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
