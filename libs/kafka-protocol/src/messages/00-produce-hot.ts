import type { Uuid } from '@trunkline/kernel';
import { NO_ELEMENTS } from '../codec/defaults.js';
import { type HotReader, type HotWriter, hotCount, hotElements, hotTopics, isInt16, isInt32 } from '../codec/hot.js';
import type { Reader } from '../codec/reader.js';

// The client's specialized codecs for the flexible versions of Produce. See `HotCodec`.

/** Far above the tags that Kafka assigns. */
export const JOBS_ADDED_TAG = 30_000;

interface PartitionData {
  readonly index: number;
  readonly records: Uint8Array | readonly Uint8Array[] | null;
}

interface TopicData {
  readonly name?: string | undefined;
  readonly topicId?: Uuid | undefined;
  readonly partitionData: readonly PartitionData[];
}

interface Request {
  readonly transactionalId?: string | null | undefined;
  readonly acks: number;
  readonly timeoutMs: number;
  readonly topicData: readonly TopicData[];
}

/** Whether the request is the common case: nothing is omitted, null, out of range or split into chunks. */
function isPlain({ transactionalId, acks, timeoutMs, topicData }: Request, byId: boolean): boolean {
  if (transactionalId !== null && typeof transactionalId !== 'string') return false;
  if (!isInt16(acks) || !isInt32(timeoutMs) || !Array.isArray(topicData)) return false;
  for (const { name, topicId, partitionData } of topicData as readonly TopicData[]) {
    if (typeof (byId ? topicId : name) !== 'string' || !Array.isArray(partitionData)) return false;
    for (const { index, records } of partitionData as readonly PartitionData[]) {
      if (!isInt32(index) || !(records instanceof Uint8Array)) return false;
    }
  }
  return true;
}

export const hotProduceRequest: HotWriter<Request> = (writer, version, request) => {
  const byId = version >= 13;
  if (!isPlain(request, byId)) return false;
  const { transactionalId, acks, timeoutMs, topicData } = request;
  if (typeof transactionalId === 'string') writer.string(transactionalId, true);
  else writer.unsignedVarint(0);
  writer.int16(acks);
  writer.int32(timeoutMs);
  writer.unsignedVarint(topicData.length + 1);
  for (const { name, topicId, partitionData } of topicData) {
    if (byId) writer.uuid(topicId!);
    else writer.string(name!, true);
    writer.unsignedVarint(partitionData.length + 1);
    for (const { index, records } of partitionData) {
      writer.int32(index);
      const bytes = records as Uint8Array;
      writer.unsignedVarint(bytes.length + 1);
      writer.bytes(bytes);
      writer.unsignedVarint(0);
    }
    writer.unsignedVarint(0);
  }
  writer.unsignedVarint(0);
  return true;
};

/** The minimum encoded size of a partition, and its approximate decoded size. */
const PARTITION_BYTES_MIN = 33;
const PARTITION_DECODED_BYTES = 200;
const NO_LEADER = Object.freeze({ leaderId: -1, leaderEpoch: -1 });

/** Returns undefined, to fall back, if there are record errors, an error message or tags of Kafka. */
function readPartition(reader: Reader) {
  const index = reader.int32();
  const errorCode = reader.int16();
  const baseOffset = reader.int64();
  const logAppendTimeMs = reader.int64();
  const logStartOffset = reader.int64();
  // No record errors or error message.
  if (reader.unsignedVarint() !== 1 || reader.unsignedVarint() !== 0) return undefined;
  const tagCount = reader.unsignedVarint();
  if (tagCount !== 0 && (tagCount !== 1 || !readJobsAdded(reader))) return undefined;
  return {
    index,
    errorCode,
    baseOffset,
    logAppendTimeMs,
    logStartOffset,
    recordErrors: NO_ELEMENTS,
    errorMessage: null,
    currentLeader: NO_LEADER,
    areJobsAdded: tagCount === 1,
  };
}

/** Reads a tag, its size and its value. */
function readJobsAdded(reader: Reader): boolean {
  return reader.unsignedVarint() === JOBS_ADDED_TAG && reader.unsignedVarint() === 1 && reader.int8() === 1;
}

type Partition = NonNullable<ReturnType<typeof readPartition>>;

interface Topic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitionResponses: readonly Partition[];
}

const readTopics = hotTopics(readPartitions);

function readPartitions(reader: Reader, name: string, topicId: Uuid): Topic | undefined {
  const count = hotCount(reader, PARTITION_BYTES_MIN, PARTITION_DECODED_BYTES);
  const partitionResponses = count < 0 ? undefined : hotElements(reader, count, readPartition);
  if (partitionResponses === undefined || reader.unsignedVarint() !== 0) return undefined;
  return { name, topicId, partitionResponses };
}

interface Response {
  readonly responses: readonly Topic[];
  readonly throttleTimeMs: number;
  readonly nodeEndpoints: readonly never[];
}

export const hotProduceResponse: HotReader<Response> = (reader, version) => {
  const responses = readTopics(reader, version);
  if (responses === undefined) return undefined;
  const throttleTimeMs = reader.int32();
  if (reader.unsignedVarint() !== 0) return undefined;
  return { responses, throttleTimeMs, nodeEndpoints: NO_ELEMENTS };
};
