import { utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { type Decoded, Fetch, Produce, type ProduceResponse } from '@trunkline/kafka-protocol';
import { type BatchOptions, type NewRecord, batchesIn, buildBatch } from '@trunkline/kafka-records';
import type { RawClient } from '@trunkline/test-support';
import type { Conversation } from './conversation.js';
import type { Topic } from './topics.js';

/** The byte positions of the fields in a batch header. */
export const AT = { baseOffset: 0, length: 8, magic: 16, crc: 17, attributes: 21, lastOffsetDelta: 23, count: 57 };

/** The timestamp of the scenarios' first record. It is recent enough for every broker's timestamp limits. */
export const BASE_TIMESTAMP_MS = Date.now() - 60_000;

/**
 * Builds one batch from values or complete records. Values get timestamps 1 ms apart, starting at {@link
 * BASE_TIMESTAMP_MS}.
 */
export function batch(values: readonly (string | NewRecord)[], options: Partial<BatchOptions> = {}): Uint8Array {
  const records = values.map((value, index) =>
    typeof value === 'string' ? { value: utf8(value), timestampMs: BASE_TIMESTAMP_MS + index } : value,
  );
  return buildBatch(records, { crc32c, codecs: compression, ...options });
}

/** Returns a copy of the batch with some bytes overwritten and the checksum recomputed. */
export function patched(bytes: Uint8Array, at: number, ...written: number[]): Uint8Array {
  const copy = broken(bytes, at, ...written);
  new DataView(copy.buffer).setUint32(AT.crc, crc32c(copy.subarray(AT.attributes)));
  return copy;
}

/** Returns a copy of the batch with some bytes overwritten and the original checksum. */
export function broken(bytes: Uint8Array, at: number, ...written: number[]): Uint8Array {
  const copy = new Uint8Array(bytes);
  copy.set(written, at);
  return copy;
}

export interface ProduceOptions {
  readonly acks?: number;
  readonly partition?: number;
  readonly transactionalId?: string;
  readonly timeoutMs?: number;
}

export function produceBody({ name, id }: Topic, records: Uint8Array | null, options: ProduceOptions = {}) {
  const { acks = -1, partition = 0, transactionalId = null, timeoutMs = 10_000 } = options;
  const topicData = [{ name, topicId: id, partitionData: [{ index: partition, records }] }];
  return { transactionalId, acks, timeoutMs, topicData };
}

/** Produces one batch and records the response. */
export async function produce(
  conversation: Conversation,
  client: RawClient,
  label: string,
  topic: Topic,
  records: Uint8Array | null,
  options: ProduceOptions & { readonly version?: number } = {},
): Promise<Decoded<(typeof Produce)['response']> | undefined> {
  return conversation.send(client, label, Produce, options.version ?? 9, produceBody(topic, records, options));
}

/** Produces batches in sequence as test setup. Nothing is recorded, and an error fails the scenario. */
export async function fill(client: RawClient, topic: Topic, batches: readonly Uint8Array[], partition = 0) {
  for (const records of batches) {
    const response: ProduceResponse = await client.send(Produce, 9, produceBody(topic, records, { partition }));
    const code = response.responses[0]?.partitionResponses[0]?.errorCode;
    if (code !== 0) throw new Error(`producing to ${topic.name} failed with error ${code}`);
  }
}

export interface FetchOptions {
  readonly offset?: number;
  readonly partition?: number;
  readonly maxWaitMs?: number;
  readonly minBytes?: number;
  readonly maxBytes?: number;
  readonly partitionMaxBytes?: number;
  readonly isolationLevel?: number;
  readonly currentLeaderEpoch?: number;
  readonly lastFetchedEpoch?: number;
  readonly sessionId?: number;
  readonly sessionEpoch?: number;
}

export function fetchBody(topics: readonly Topic[], options: FetchOptions = {}) {
  const partition = {
    partition: options.partition ?? 0,
    currentLeaderEpoch: options.currentLeaderEpoch ?? -1,
    fetchOffset: BigInt(options.offset ?? 0),
    lastFetchedEpoch: options.lastFetchedEpoch ?? -1,
    partitionMaxBytes: options.partitionMaxBytes ?? 1_048_576,
  };
  return {
    maxWaitMs: options.maxWaitMs ?? 0,
    minBytes: options.minBytes ?? 1,
    maxBytes: options.maxBytes ?? 50_000_000,
    isolationLevel: options.isolationLevel ?? 0,
    sessionId: options.sessionId ?? 0,
    sessionEpoch: options.sessionEpoch ?? -1,
    topics: topics.map(({ name, id }) => ({ topic: name, topicId: id, partitions: [partition] })),
    forgottenTopicsData: [],
  };
}

/** Fetches from one topic and records the response, including the exact record bytes. */
export async function fetch(
  conversation: Conversation,
  client: RawClient,
  label: string,
  topic: Topic,
  options: FetchOptions & { readonly version?: number } = {},
): Promise<Decoded<(typeof Fetch)['response']> | undefined> {
  return conversation.send(client, label, Fetch, options.version ?? 12, fetchBody([topic], options));
}

/** Reads a partition from the beginning and records its batch headers, without exact timestamps or checksums. */
export async function recordBatches(
  conversation: Conversation,
  client: RawClient,
  label: string,
  topic: Topic,
): Promise<void> {
  const response = await client.send(Fetch, 12, fetchBody([topic]));
  const bytes = response.responses[0]?.partitions[0]?.records ?? new Uint8Array(0);
  conversation.record(
    label,
    [...batchesIn(bytes)].map((at) => ({
      baseOffset: at.baseOffset,
      leaderEpoch: at.leaderEpoch,
      attributes: at.attributes,
      timesAreEqual: at.baseTimestamp === at.maxTimestamp,
      isNow: at.maxTimestamp > BASE_TIMESTAMP_MS + 30_000,
      sizeBytes: at.sizeBytes,
      lastSequence: at.lastSequence,
    })),
  );
}
