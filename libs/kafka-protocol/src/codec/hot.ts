import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { Reader } from './reader.js';
import type { Writer } from './writer.js';

/**
 * Specialized codecs for the flexible versions of the messages on every record's path. They handle only the common case
 * and fall back to the generic codec otherwise, so the field order is the only rule that they duplicate.
 */
export interface HotCodec<Out, In> {
  /** The first supported version. All later versions are supported too. */
  readonly from: number;
  readonly read?: HotReader<Out>;
  readonly write?: HotWriter<In>;
}

/** Returns undefined to fall back to the generic reader, which restarts at the same position. */
export type HotReader<Out> = (reader: Reader, version: number) => Out | undefined;

/** Returns false, without writing anything, to fall back to the generic writer. */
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

/** The memory charged for an array and an array slot, as in the generic reader. */
export const ARRAY_DECODED_BYTES = 32;
export const SLOT_DECODED_BYTES = 8;

/**
 * Reads and charges the count of an array of structs. Returns -1, to fall back, for null or for a count that does not
 * fit in the rest of the message.
 */
export function hotCount(reader: Reader, elementBytesMin: number, elementDecodedBytes: number): number {
  const count = reader.compactLength();
  if (count < 0 || count * elementBytesMin > reader.remaining) return -1;
  reader.chargeArray(count, ARRAY_DECODED_BYTES + count * (SLOT_DECODED_BYTES + elementDecodedBytes));
  return count;
}

/**
 * Reads `count` elements, or returns undefined if one of them falls back. The array is created with its first element,
 * because most have only one, and pushing to an empty array reserves space for seventeen.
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

/** Reads a string. Returns undefined, to fall back, if it is null or too long. */
export function hotText(reader: Reader): string | undefined {
  const length = reader.compactLength();
  return length < 0 || length > 0x7fff ? undefined : reader.text(length);
}

const TOPIC_BYTES_MIN = 3;
const TOPIC_DECODED_BYTES = 88;
const TOPIC_IDS_SINCE = 13;

/**
 * Reads the topics of a Produce or Fetch message, by name or id depending on the version. `readRest` reads the rest of
 * each.
 */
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
