import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { Reader } from './reader.js';
import type { Writer } from './writer.js';

/**
 * Codecs written by hand, for messages that every record costs: they do what the table says of flexible versions, with a
 * fifth of the work. What is rare they leave to the table, so they hold no rule twice but the order of fields.
 */
export interface HotCodec<Out, In> {
  /** The first version that they know; they know all later ones. */
  readonly from: number;
  readonly read?: HotReader<Out>;
  readonly write?: HotWriter<In>;
}

/** Gives undefined for what is left to the table, which then reads from the same place. */
export type HotReader<Out> = (reader: Reader, version: number) => Out | undefined;

/** Says false, having written nothing, for what is left to the table. */
export type HotWriter<In> = (writer: Writer, version: number, value: In) => boolean;

export function isInt8(value: number): boolean {
  return (value << 24) >> 24 === value;
}

export function isInt16(value: number): boolean {
  return (value << 16) >> 16 === value;
}

export function isInt32(value: number): boolean {
  return (value | 0) === value;
}

/** What the memory of decoded values is charged with, as tables do: an array, a slot of it, a field. */
export const ARRAY_DECODED_BYTES = 32;
export const SLOT_DECODED_BYTES = 8;
export const STRUCT_DECODED_BYTES = 24;

/**
 * The count in front of an array of structs, charged for; -1 for what is left to the table: null, and counts that what is
 * left of the message cannot hold.
 */
export function hotCount(reader: Reader, elementBytesMin: number, elementDecodedBytes: number): number {
  const count = reader.compactLength();
  if (count < 0 || count * elementBytesMin > reader.remaining) return -1;
  reader.chargeArray(count, ARRAY_DECODED_BYTES + count * (SLOT_DECODED_BYTES + elementDecodedBytes));
  return count;
}

/**
 * `count` elements, or undefined when one of them is left to the table. A list of one, the usual one, is made with it: one
 * that is pushed to has room for seventeen.
 */
export function hotElements<T>(
  reader: Reader,
  count: number,
  read: (reader: Reader) => T | undefined,
): T[] | undefined {
  if (count === 0) return [];
  const { enclosingTextBytes } = reader;
  const first = read(reader);
  reader.enclosingTextBytes = enclosingTextBytes;
  if (first === undefined) return undefined;
  const elements = [first];
  for (let left = count - 1; left > 0; left--) {
    const element = read(reader);
    reader.enclosingTextBytes = enclosingTextBytes;
    if (element === undefined) return undefined;
    elements.push(element);
  }
  return elements;
}

/** A string; undefined for what is left to the table: null, and more bytes than a string may have. */
export function hotText(reader: Reader): string | undefined {
  const length = reader.compactLength();
  return length < 0 || length > 0x7fff ? undefined : reader.text(length);
}

const TOPIC_BYTES_MIN = 3;
const TOPIC_DECODED_BYTES = 88;
const TOPIC_IDS_SINCE = 13;

/** Reads the topics of a Produce or Fetch, by name or by id as the version has it; `readRest` reads what follows that. */
export function hotTopics<T>(readRest: (reader: Reader, name: string, topicId: Uuid) => T | undefined): HotReader<T[]> {
  const byId = (reader: Reader): T | undefined => readRest(reader, '', reader.uuid());
  const byName = (reader: Reader): T | undefined => {
    const name = hotText(reader);
    return name === undefined ? undefined : readRest(reader, name, ZERO_UUID);
  };
  return (reader, version) => {
    const count = hotCount(reader, TOPIC_BYTES_MIN, TOPIC_DECODED_BYTES);
    return count < 0 ? undefined : hotElements(reader, count, version >= TOPIC_IDS_SINCE ? byId : byName);
  };
}
