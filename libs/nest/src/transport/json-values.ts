import { NatsRecord } from '@nestjs/microservices';
import { type MessageHeaders, Reject, RetryLater } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { misuse } from '../errors.js';
import { type KafkaPacket, VALUES_HEADER } from './packets.js';
import { checkReplaces } from './replaces/replaced-transport.js';
import type { PacketOptions } from './server-options.js';

/** Whether the options select JSON values. Throws `MISUSE` if they are invalid. */
export function usesJsonValues(options: PacketOptions): boolean {
  const { replaces, values = replaces === undefined ? 'kafka' : 'json' } = options;
  checkReplaces(replaces);
  if (values === 'kafka' && replaces !== undefined) throw misuse("replaces needs JSON values; remove values: 'kafka'");
  if (values === 'kafka') return false;
  if (values !== 'json') throw misuse(`values must be 'kafka' or 'json', got ${JSON.stringify(values)}`);
  const conflict = (['serializer', 'deserializer', 'parser'] as const).find((name) => options[name] !== undefined);
  if (conflict === undefined) return true;
  const option = replaces === undefined ? "values: 'json'" : 'replaces';
  throw misuse(`${option} cannot be combined with ${conflict}, which works on Kafka records; remove one of them`);
}

export function hasJsonValue(headers: MessageHeaders): boolean {
  const marker = headers.get(VALUES_HEADER);
  return marker !== undefined && fromUtf8(marker) === 'json';
}

/** Adds the marker to the headers of an outgoing message. */
export function markAsJson(headers: Map<string, Uint8Array>): void {
  headers.set(VALUES_HEADER, utf8('json'));
}

/** Encodes a payload or a response. `undefined` becomes a message without a value. */
export function jsonPacket(data: unknown): KafkaPacket {
  if (!(data instanceof NatsRecord)) return { value: JSON.stringify(data) };
  const given = (data.headers ?? {}) as Record<string, unknown> | Iterable<[string, string[]]>;
  const headers =
    Symbol.iterator in given ? Object.fromEntries(Array.from(given, ([name, all]) => [name, all.join(', ')])) : given;
  return { value: JSON.stringify(data.data), headers };
}

/** Encodes an error as Nest's JSON transports do. The bus's own outcomes keep their message. */
export function jsonError(error: unknown): string {
  const isOutcome = error instanceof Reject || error instanceof RetryLater;
  return JSON.stringify(isOutcome ? { status: 'error', message: error.message } : error) ?? 'null';
}

/** Throws `Reject` if the bytes are not JSON. */
export function parseJson(bytes: Uint8Array | null): unknown {
  try {
    return bytes === null ? undefined : JSON.parse(fromUtf8(bytes));
  } catch (cause) {
    throw new Reject(`the value is not JSON; set values: 'json' in its sender too`, { cause });
  }
}
