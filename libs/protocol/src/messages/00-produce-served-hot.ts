import type { Uuid } from '@trunkline/kernel';
import { type HotReader, type HotWriter, hotCount, hotElements, hotTopics, isInt16, isInt32 } from '../codec/hot.js';
import type { Reader } from '../codec/reader.js';
import type { Writer } from '../codec/writer.js';

// The broker's side of 00-produce-hot: what it reads outside of transactions, and what it answers when all is well.

/** Bytes that an element has at least, and about what it occupies when decoded. */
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

export const hotServedRequest: HotReader<Request> = (reader, version) => {
  if (reader.compactLength() >= 0) return undefined;
  const acks = reader.int16();
  const timeoutMs = reader.int32();
  const topicData = readTopics(reader, version);
  if (topicData === undefined || reader.unsignedVarint() !== 0) return undefined;
  return { transactionalId: null, acks, timeoutMs, topicData };
};

interface PartitionAnswer {
  readonly index: number;
  readonly errorCode: number;
  readonly baseOffset: bigint | number;
  readonly logAppendTimeMs?: bigint | number | undefined;
  readonly logStartOffset?: bigint | number | undefined;
  readonly recordErrors?: readonly unknown[] | undefined;
  readonly errorMessage?: string | null | undefined;
  readonly currentLeader?: object | undefined;
}

interface Response {
  readonly responses: readonly {
    readonly name?: string | undefined;
    readonly topicId?: Uuid | undefined;
    readonly partitionResponses: readonly PartitionAnswer[];
  }[];
  readonly throttleTimeMs?: number | undefined;
  readonly nodeEndpoints?: readonly unknown[] | undefined;
}

/** Whether it holds offsets that are numbers, and no texts or tags. */
function isPlain({ responses, throttleTimeMs = 0, nodeEndpoints }: Response, byId: boolean): boolean {
  if (!isInt32(throttleTimeMs) || !Array.isArray(responses)) return false;
  if (nodeEndpoints !== undefined && nodeEndpoints.length > 0) return false;
  for (const { name, topicId, partitionResponses } of responses as Response['responses']) {
    if (typeof (byId ? topicId : name) !== 'string' || !Array.isArray(partitionResponses)) return false;
    if (!partitionResponses.every(isPlainPartition)) return false;
  }
  return true;
}

function isPlainPartition(answer: PartitionAnswer): boolean {
  if (!isInt32(answer.index) || !isInt16(answer.errorCode) || !Number.isSafeInteger(answer.baseOffset)) return false;
  if (!Number.isSafeInteger(answer.logAppendTimeMs) || !Number.isSafeInteger(answer.logStartOffset)) return false;
  return answer.recordErrors?.length === 0 && answer.errorMessage === null && answer.currentLeader === undefined;
}

export const hotServedResponse: HotWriter<Response> = (writer, version, response) => {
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

function writePartition(writer: Writer, answer: PartitionAnswer): void {
  writer.int32(answer.index);
  writer.int16(answer.errorCode);
  writer.int64(answer.baseOffset);
  writer.int64(answer.logAppendTimeMs!);
  writer.int64(answer.logStartOffset!);
  // No refused record, no text, no tag.
  writer.unsignedVarint(1);
  writer.unsignedVarint(0);
  writer.unsignedVarint(0);
}
