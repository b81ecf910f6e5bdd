import type { Uuid } from '@trunkline/kernel';
import { NO_ELEMENTS } from '../codec/defaults.js';
import { type HotReader, type HotWriter, hotCount, hotElements, isInt16, isInt32 } from '../codec/hot.js';
import type { Reader } from '../codec/reader.js';
import type { Writer } from '../codec/writer.js';

// The specialized codec for LeaseFetch responses without error messages or details. See `HotCodec`.

/** The minimum encoded sizes, and the approximate decoded sizes. */
const TOPIC_BYTES_MIN = 18;
const TOPIC_DECODED_BYTES = 80;
const PARTITION_BYTES_MIN = 20;
const PARTITION_DECODED_BYTES = 112;
const NULL_LENGTH = 0;
const EMPTY_LENGTH = 1;
const NO_TAGS = 0;
const ONE_TAG = 1;
const TOKEN_TAG = 0;
const TOKEN_BYTES = 8;

interface Partition<Int64, Records, Detail> {
  readonly partition: number;
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly notHeld: Uint8Array;
  readonly hasMore: boolean;
  readonly backlog: Int64;
  readonly records: Records;
  readonly details: readonly Detail[];
}

interface Response<P> {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly P[] }[];
}

type ReadPartition = Partition<bigint, Uint8Array, never> & { readonly firstFencingToken: bigint };
type WrittenPartition = Partition<bigint | number, Uint8Array | readonly Uint8Array[], unknown> & {
  readonly firstFencingToken?: bigint | number | undefined;
};

export const readHotResponse: HotReader<Response<ReadPartition>> = (reader) => {
  const errorCode = reader.int16();
  if (reader.unsignedVarint() !== NULL_LENGTH) return undefined;
  const count = hotCount(reader, TOPIC_BYTES_MIN, TOPIC_DECODED_BYTES);
  const topics = count < 0 ? undefined : hotElements(reader, count, readTopic);
  if (topics === undefined || reader.unsignedVarint() !== NO_TAGS) return undefined;
  return { errorCode, errorMessage: null, topics };
};

function readTopic(reader: Reader): Response<ReadPartition>['topics'][number] | undefined {
  const topicId = reader.uuid();
  const count = hotCount(reader, PARTITION_BYTES_MIN, PARTITION_DECODED_BYTES);
  const partitions = count < 0 ? undefined : hotElements(reader, count, readPartition);
  return partitions === undefined || reader.unsignedVarint() !== NO_TAGS ? undefined : { topicId, partitions };
}

function readPartition(reader: Reader): ReadPartition | undefined {
  const partition = reader.int32();
  const errorCode = reader.int16();
  if (reader.unsignedVarint() !== NULL_LENGTH) return undefined;
  const notHeld = readBytes(reader);
  if (notHeld === undefined) return undefined;
  const hasMore = reader.bool();
  const backlog = reader.int64();
  const records = readBytes(reader);
  if (records === undefined || reader.unsignedVarint() !== EMPTY_LENGTH) return undefined;
  const firstFencingToken = readToken(reader);
  if (firstFencingToken === undefined) return undefined;
  return {
    partition,
    errorCode,
    errorMessage: null,
    notHeld,
    hasMore,
    backlog,
    records,
    details: NO_ELEMENTS,
    firstFencingToken,
  };
}

/** Reads the tagged fields of a partition. */
function readToken(reader: Reader): bigint | undefined {
  const tags = reader.unsignedVarint();
  if (tags === NO_TAGS) return 0n;
  if (tags !== ONE_TAG || reader.unsignedVarint() !== TOKEN_TAG) return undefined;
  return reader.unsignedVarint() === TOKEN_BYTES ? reader.int64() : undefined;
}

function readBytes(reader: Reader): Uint8Array | undefined {
  const length = reader.compactLength();
  return length < 0 ? undefined : reader.slice(length);
}

export const writeHotResponse: HotWriter<Response<WrittenPartition>> = (writer, _version, response) => {
  if (!isPlain(response)) return false;
  writer.int16(response.errorCode);
  writer.unsignedVarint(NULL_LENGTH);
  writer.unsignedVarint(response.topics.length + 1);
  for (const { topicId, partitions } of response.topics) {
    writer.uuid(topicId);
    writer.unsignedVarint(partitions.length + 1);
    for (const partition of partitions) writePartition(writer, partition);
    writer.unsignedVarint(NO_TAGS);
  }
  writer.unsignedVarint(NO_TAGS);
  return true;
};

function isPlain({ errorCode, errorMessage, topics }: Response<WrittenPartition>): boolean {
  if (!isInt16(errorCode) || errorMessage !== null) return false;
  return topics.every(({ topicId, partitions }) => typeof topicId === 'string' && partitions.every(isPlainPartition));
}

function isPlainPartition(result: WrittenPartition): boolean {
  if (!isInt32(result.partition) || !isInt16(result.errorCode) || result.errorMessage !== null) return false;
  if (!(result.notHeld instanceof Uint8Array) || !(result.records instanceof Uint8Array)) return false;
  if (result.firstFencingToken !== undefined && !Number.isSafeInteger(result.firstFencingToken)) return false;
  return typeof result.hasMore === 'boolean' && Number.isSafeInteger(result.backlog) && result.details.length === 0;
}

function writePartition(writer: Writer, result: WrittenPartition): void {
  writer.int32(result.partition);
  writer.int16(result.errorCode);
  writer.unsignedVarint(NULL_LENGTH);
  writeBytes(writer, result.notHeld);
  writer.bool(result.hasMore);
  writer.int64(result.backlog);
  writeBytes(writer, result.records as Uint8Array);
  writer.unsignedVarint(EMPTY_LENGTH);
  const { firstFencingToken = 0 } = result;
  if (firstFencingToken === 0) return writer.unsignedVarint(NO_TAGS);
  writer.unsignedVarint(ONE_TAG);
  writer.unsignedVarint(TOKEN_TAG);
  writer.unsignedVarint(TOKEN_BYTES);
  writer.int64(firstFencingToken);
}

function writeBytes(writer: Writer, bytes: Uint8Array): void {
  writer.unsignedVarint(bytes.length + 1);
  writer.bytes(bytes);
}
