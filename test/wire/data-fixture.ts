import { ApiError, type Uuid, fromUtf8, utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { type AnyApi, type Decoded, type Encodable, Fetch, Produce, errorName } from '@trunkline/kafka-protocol';
import { type BatchOptions, type NewRecord, batchesIn, buildBatch } from '@trunkline/kafka-records';
import { type TestBroker, type TestBrokerOptions, startTestBroker } from '@trunkline/test-support';

/** Anything that can send a request: the fixture's own connection or another one. */
export interface Sender {
  send<A extends AnyApi>(api: A, version: number, body: Encodable<A['request']>): Promise<Decoded<A['response']>>;
}

export interface TestTopic {
  readonly name: string;
  readonly id: Uuid;
}

export const NO_ID = 'AAAAAAAAAAAAAAAAAAAAAA' as Uuid;

/** Starts a broker for tests of Produce, Fetch and the related APIs. */
export async function startDataBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  return startTestBroker({ ...options, config: { 'num.partitions': '1', ...options.config } });
}

export async function createTopic(
  { broker }: TestBroker,
  name: string,
  configs: Readonly<Record<string, string>> = {},
  partitionCount = 1,
): Promise<TestTopic> {
  const topic = {
    name,
    partitionCount,
    replicationFactor: -1,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  };
  const [created] = await broker.components.metadata.submit((controller) => controller.createTopics([topic]));
  if (created?.topicId === undefined)
    throw created?.error ?? new ApiError('UNKNOWN_SERVER_ERROR', 'the topic was not created');
  return { name, id: created.topicId };
}

export async function deleteTopic({ broker }: TestBroker, { id }: TestTopic): Promise<void> {
  await broker.components.metadata.submit((controller) => controller.deleteTopics([{ topicId: id }]));
}

/** Builds one record batch from the values. */
export function batchOf(values: readonly (string | NewRecord)[], options: Partial<BatchOptions> = {}): Uint8Array {
  const records = values.map((value) =>
    typeof value === 'string' ? { value: utf8(value), timestampMs: 1000 } : value,
  );
  return buildBatch(records, { crc32c, codecs: compression, ...options });
}

export interface ProduceOptions {
  readonly version?: number;
  readonly acks?: number;
  readonly timeoutMs?: number;
  readonly partition?: number;
  readonly transactionalId?: string | null;
}

/** Produces to one partition and resolves with that partition's response, including the name of its error. */
export async function produce(
  sender: Sender,
  topic: TestTopic,
  records: Uint8Array | null,
  options: ProduceOptions = {},
) {
  const version = options.version ?? 9;
  const response = await sender.send(Produce, version, produceRequest(topic, records, options));
  const [only] = response.responses[0]!.partitionResponses;
  return { ...only!, error: errorName(only!.errorCode) };
}

export function produceRequest({ name, id }: TestTopic, records: Uint8Array | null, options: ProduceOptions = {}) {
  const partitionData = [{ index: options.partition ?? 0, records }];
  const topicData = [(options.version ?? 9) >= 13 ? { topicId: id, partitionData } : { name, partitionData }];
  const { transactionalId = null, acks = -1, timeoutMs = 5000 } = options;
  return { transactionalId, acks, timeoutMs, topicData };
}

export interface FetchOptions {
  readonly version?: number;
  readonly offset?: number | bigint;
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

export function fetchRequest(topics: readonly TestTopic[], options: FetchOptions = {}) {
  const version = options.version ?? 12;
  const partition = {
    partition: options.partition ?? 0,
    fetchOffset: BigInt(options.offset ?? 0),
    partitionMaxBytes: options.partitionMaxBytes ?? 1_048_576,
    ...(options.currentLeaderEpoch === undefined ? {} : { currentLeaderEpoch: options.currentLeaderEpoch }),
    ...(options.lastFetchedEpoch === undefined ? {} : { lastFetchedEpoch: options.lastFetchedEpoch }),
  };
  return {
    maxWaitMs: options.maxWaitMs ?? 0,
    minBytes: options.minBytes ?? 1,
    maxBytes: options.maxBytes ?? 2 ** 31 - 1,
    isolationLevel: options.isolationLevel ?? 0,
    ...(version < 7 ? {} : { sessionId: options.sessionId ?? 0, sessionEpoch: options.sessionEpoch ?? -1 }),
    topics: topics.map(({ name, id }) =>
      version >= 13 ? { topicId: id, partitions: [partition] } : { topic: name, partitions: [partition] },
    ),
    forgottenTopicsData: [],
  };
}

/**
 * Fetches one partition and resolves with that partition's response, including its error name and its values as
 * strings.
 */
export async function fetch(sender: Sender, topic: TestTopic, options: FetchOptions = {}) {
  const response = await sender.send(Fetch, options.version ?? 12, fetchRequest([topic], options));
  const only = response.responses[0]?.partitions[0];
  if (only === undefined) throw new Error(`the response has no partition: ${errorName(response.errorCode)}`);
  return { ...only, error: errorName(only.errorCode), values: valuesIn(only.records) };
}

/** Returns the values of all records as strings. */
export function valuesIn(records: Uint8Array | null): string[] {
  const values: string[] = [];
  for (const batch of batchesIn(records ?? new Uint8Array(0))) {
    for (const { value } of batch.records(compression)) values.push(value === null ? '' : fromUtf8(value));
  }
  return values;
}
