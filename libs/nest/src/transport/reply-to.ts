import { KafkaHeaders } from '@nestjs/microservices';
import type { MessageHeaders } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';

/** The address at which a caller waits for its response. */
export interface ReplyTo {
  readonly channel: string;
  /** Undefined if the caller reads all partitions. */
  readonly partition?: number;
  /** The raw bytes of the header. Spring's ids are 16 binary bytes. */
  readonly correlationId: Uint8Array;
}

const PARTITION_MAX = 1_000_000;
const INT32_BYTES = 4;
const CORRELATION_BYTES_MAX = 1_024;

/**
 * Reads the reply headers of Nest's Kafka transport, which writes the partition as digits, and of Spring, which writes
 * an int32. Returns undefined if the message has no usable reply address. The headers are untrusted, so a topic that
 * starts with `__`, like the broker's internal topics, is not accepted.
 */
export function replyToOf(headers: MessageHeaders): ReplyTo | undefined {
  const correlationId = headers.get(KafkaHeaders.CORRELATION_ID);
  const topic = headers.get(KafkaHeaders.REPLY_TOPIC);
  if (correlationId === undefined || correlationId.byteLength === 0 || topic === undefined) return undefined;
  if (correlationId.byteLength > CORRELATION_BYTES_MAX) return undefined;
  const channel = fromUtf8(topic);
  if (!/^(?!__)[a-zA-Z0-9._-]{1,249}$/.test(channel)) return undefined;
  const partition = partitionOf(headers.get(KafkaHeaders.REPLY_PARTITION));
  return partition === undefined ? { channel, correlationId } : { channel, partition, correlationId };
}

function partitionOf(header: Uint8Array | undefined): number | undefined {
  if (header === undefined) return undefined;
  const text = fromUtf8(header);
  const number = /^\d{1,7}$/.test(text)
    ? Number(text)
    : header.byteLength === INT32_BYTES
      ? new DataView(header.buffer, header.byteOffset).getInt32(0)
      : -1;
  return number >= 0 && number <= PARTITION_MAX ? number : undefined;
}

/** The encoding of the reply partition. Nest reads `text`, Spring reads `int32`, and Trunkline reads both. */
export type PartitionEncoding = 'text' | 'int32';

export function partitionBytes(partition: number, encoding: PartitionEncoding): Uint8Array {
  if (encoding === 'text') return utf8(String(partition));
  const bytes = new Uint8Array(INT32_BYTES);
  new DataView(bytes.buffer).setInt32(0, partition);
  return bytes;
}
