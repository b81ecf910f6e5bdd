import type { Uuid } from '@trunkline/kernel';
import { type HotReader, type HotWriter, hotCount, hotElements, hotTopics, isInt16, isInt32 } from '../codec/hot.js';
import type { Reader } from '../codec/reader.js';
import type { Writer } from '../codec/writer.js';
import { JOBS_ADDED_TAG } from './00-produce-hot.js';

// The broker's specialized codecs for Produce: non-transactional requests, and responses without error details.

/** The minimum encoded size of a partition, and its approximate decoded size. */
const PARTITION_BYTES_MIN = 6;
const PARTITION_DECODED_BYTES = 40;

interface Partition {
  readonly index: number;
  readonly records: Uint8Array;
}

interface Topic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitionData: readonly Partition[];
}

interface Request {
  readonly transactionalId: null;
  readonly acks: number;
  readonly timeoutMs: number;
  readonly topicData: readonly Topic[];
}

function readPartition(reader: Reader): Partition | undefined {
  const index = reader.int32();
  const length = reader.compactLength();
  if (length < 0) return undefined;
  const records = reader.slice(length);
  return reader.unsignedVarint() === 0 ? { index, records } : undefined;
}

const readTopics = hotTopics(readPartitions);

function readPartitions(reader: Reader, name: string, topicId: Uuid): Topic | undefined {
  const count = hotCount(reader, PARTITION_BYTES_MIN, PARTITION_DECODED_BYTES);
  const partitionData = count < 0 ? undefined : hotElements(reader, count, readPartition);
  if (partitionData === undefined || reader.unsignedVarint() !== 0) return undefined;
  return { name, topicId, partitionData };
}

export const hotBrokerRequest: HotReader<Request> = (reader, version) => {
  if (reader.compactLength() >= 0) return undefined;
  const acks = reader.int16();
  const timeoutMs = reader.int32();
  const topicData = readTopics(reader, version);
  if (topicData === undefined || reader.unsignedVarint() !== 0) return undefined;
  return { transactionalId: null, acks, timeoutMs, topicData };
};

interface PartitionResponse {
  readonly index: number;
  readonly errorCode: number;
  readonly baseOffset: bigint | number;
  readonly logAppendTimeMs?: bigint | number | undefined;
  readonly logStartOffset?: bigint | number | undefined;
  readonly recordErrors?: readonly unknown[] | undefined;
  readonly errorMessage?: string | null | undefined;
  readonly currentLeader?: object | undefined;
  readonly areJobsAdded?: boolean | undefined;
}

interface Response {
  readonly responses: readonly {
    readonly name?: string | undefined;
    readonly topicId?: Uuid | undefined;
    readonly partitionResponses: readonly PartitionResponse[];
  }[];
  readonly throttleTimeMs?: number | undefined;
  readonly nodeEndpoints?: readonly unknown[] | undefined;
}

/** Whether the response is the common case: offsets are numbers, and there are no error messages or leaders. */
function isPlain({ responses, throttleTimeMs = 0, nodeEndpoints }: Response, byId: boolean): boolean {
  if (!isInt32(throttleTimeMs) || !Array.isArray(responses)) return false;
  if (nodeEndpoints !== undefined && nodeEndpoints.length > 0) return false;
  for (const { name, topicId, partitionResponses } of responses as Response['responses']) {
    if (typeof (byId ? topicId : name) !== 'string' || !Array.isArray(partitionResponses)) return false;
    if (!partitionResponses.every(isPlainPartition)) return false;
  }
  return true;
}

function isPlainPartition(result: PartitionResponse): boolean {
  if (!isInt32(result.index) || !isInt16(result.errorCode) || !Number.isSafeInteger(result.baseOffset)) return false;
  if (!Number.isSafeInteger(result.logAppendTimeMs) || !Number.isSafeInteger(result.logStartOffset)) return false;
  return result.recordErrors?.length === 0 && result.errorMessage === null && result.currentLeader === undefined;
}

export const hotBrokerResponse: HotWriter<Response> = (writer, version, response) => {
  const byId = version >= 13;
  if (!isPlain(response, byId)) return false;
  writer.unsignedVarint(response.responses.length + 1);
  for (const { name, topicId, partitionResponses } of response.responses) {
    if (byId) writer.uuid(topicId!);
    else writer.string(name!, true);
    writer.unsignedVarint(partitionResponses.length + 1);
    for (const partition of partitionResponses) writePartition(writer, partition);
    writer.unsignedVarint(0);
  }
  writer.int32(response.throttleTimeMs ?? 0);
  writer.unsignedVarint(0);
  return true;
};

function writePartition(writer: Writer, result: PartitionResponse): void {
  writer.int32(result.index);
  writer.int16(result.errorCode);
  writer.int64(result.baseOffset);
  writer.int64(result.logAppendTimeMs!);
  writer.int64(result.logStartOffset!);
  // No record errors or error message.
  writer.unsignedVarint(1);
  writer.unsignedVarint(0);
  if (result.areJobsAdded !== true) return writer.unsignedVarint(0);
  // One tag, with a size of 1.
  writer.unsignedVarint(1);
  writer.unsignedVarint(JOBS_ADDED_TAG);
  writer.unsignedVarint(1);
  writer.int8(1);
}
