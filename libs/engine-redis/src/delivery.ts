import type { Delivery, MessageHeaders, OutgoingMessage } from '@trunkline/bus/engine';
import { invariant } from '@trunkline/kernel';
import type { ValueReader } from './message-pack.js';

/** The number of fields before the headers. */
export const FIXED_FIELDS = 4;

/**
 * The fields of a stream entry: `value` (or `no-value` for a tombstone), `key` (or `no-key`), then the headers by name.
 * The first two are identified by position, so a header may have any name.
 */
export function fieldsOf({ key, value, headers }: OutgoingMessage): (string | Uint8Array)[] {
  const valueName = value === null ? 'no-value' : 'value';
  const fields = arrayOf(valueName, value ?? '', key === undefined ? 'no-key' : 'key', key ?? '');
  headers.forEach((header, name) => fields.push(name, header)); // forEach allocates no entries.
  return fields;
}

/** After a burst of sends, V8 would allocate the arrays of a literal in the old generation. `Array.of` is much slower. */
function arrayOf(...items: (string | Uint8Array)[]): (string | Uint8Array)[] {
  return items;
}

export type Position = Pick<Delivery, 'channel' | 'partition' | 'offset' | 'timestampMs'>;

const NO_HEADERS: MessageHeaders = new Map();

/** Converts an entry of a binary `XRANGE` reply. */
export function deliveryOf(channel: string, partition: number, entry: unknown): Delivery {
  invariant(Array.isArray(entry), 'a stream entry is an array of its id and fields');
  const [id, fields] = entry as [Buffer, Buffer[]];
  const text = id.toString('latin1');
  const dash = text.indexOf('-');
  const offset = Number(text.slice(0, dash)) - 1;
  return deliveryFrom({ channel, partition, offset, timestampMs: Number(text.slice(dash + 1)) }, fields);
}

/** Reads a stream entry that a script has packed. See {@link readDelivery} for `names`. */
export function readRecord(reader: ValueReader, channel: string, partition: number, names: string[] = []): Delivery {
  reader.count();
  const id = reader.text();
  const dash = id.indexOf('-');
  const at = { channel, partition, offset: Number(id.slice(0, dash)) - 1, timestampMs: Number(id.slice(dash + 1)) };
  return readDelivery(reader, reader.count(), at, names);
}

/**
 * Reads the `count` fields of an entry. `names` holds the header names of the previous entry, which usually repeat, and
 * is updated.
 */
export function readDelivery(reader: ValueReader, count: number, at: Position, names: string[]): Delivery {
  const value = readOptional(reader, 'value');
  const key = readOptional(reader, 'key');
  const headers = new Map<string, Uint8Array>();
  for (let index = 0; FIXED_FIELDS + 2 * index < count; index++) {
    headers.set((names[index] = reader.text(names[index])), reader.string());
  }
  const { channel, partition, offset, timestampMs } = at;
  return { channel, partition, offset, timestampMs, value, key, headers, attempt: 1 };
}

function readOptional(reader: ValueReader, name: 'value' | 'key'): Buffer | null {
  if (reader.skip() === name.length) return reader.string();
  reader.skip();
  return null;
}

/** Builds a delivery from its position and the entry's fields. */
function deliveryFrom({ channel, partition, offset, timestampMs }: Position, fields: readonly Buffer[]): Delivery {
  return {
    channel,
    partition,
    offset,
    timestampMs,
    value: fields[0]?.length === 'value'.length ? fields[1]! : null,
    key: fields[2]?.length === 'key'.length ? fields[3]! : null,
    headers: headersOf(fields),
    attempt: 1,
  };
}

function headersOf(fields: readonly Buffer[]): MessageHeaders {
  if (fields.length <= FIXED_FIELDS) return NO_HEADERS;
  const headers = new Map<string, Uint8Array>();
  for (let at = FIXED_FIELDS; at + 1 < fields.length; at += 2) headers.set(fields[at]!.toString(), fields[at + 1]!);
  return headers;
}
