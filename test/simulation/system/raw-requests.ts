import { compression } from '@trunkline/platform';
import {
  CreatePartitions,
  CreateTopics,
  DeleteTopics,
  Fetch,
  Metadata,
  OffsetFetch,
  errorName,
} from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import type { SimClient } from '../broker/node.js';
import type { SeenRecord } from './history.js';
import { toSeenRecord } from './fetcher.js';

const READ_BYTES_MAX = 1 << 20;

/** Creates a topic with a raw request, so that the checks do not depend on the client under test. */
export async function createTopic(
  client: SimClient,
  name: string,
  numPartitions: number,
  segmentMs: number,
): Promise<string> {
  const configs = [
    { name: 'segment.index.bytes', value: '60' },
    { name: 'segment.ms', value: String(segmentMs) },
  ];
  const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs }];
  const response = await client.send(CreateTopics, 7, { topics, timeoutMs: 30_000 });
  return errorName(response.topics[0]!.errorCode);
}

export async function deleteTopic(client: SimClient, name: string): Promise<string> {
  const response = await client.send(DeleteTopics, 5, { topicNames: [name], timeoutMs: 30_000 });
  return errorName(response.responses[0]!.errorCode);
}

/** Raises the number of partitions to `count`. Returns the name of the error code. */
export async function addPartitions(client: SimClient, name: string, count: number): Promise<string> {
  const topics = [{ name, count, assignments: null }];
  const response = await client.send(CreatePartitions, 3, { topics, timeoutMs: 30_000, validateOnly: false });
  return errorName(response.results[0]!.errorCode);
}

/** Zero if the topic does not exist. */
export async function partitionCount(client: SimClient, name: string): Promise<number> {
  const response = await client.send(Metadata, 9, { topics: [{ name }], allowAutoTopicCreation: false });
  return response.topics[0]!.partitions.length;
}

/** Reads a partition from offset `from` to its high watermark. */
export async function readLog(client: SimClient, topic: string, partition: number, from = 0): Promise<SeenRecord[]> {
  const log: SeenRecord[] = [];
  for (;;) {
    const fetchOffset = (log.at(-1)?.offset ?? from - 1) + 1;
    const { records, watermark } = await fetchOnce(client, topic, partition, fetchOffset);
    log.push(...records);
    if ((log.at(-1)?.offset ?? from - 1) + 1 >= watermark) return log;
    if (records.length === 0)
      throw new Error(
        `${topic}/${partition} returned nothing at offset ${fetchOffset}, below the high watermark ${watermark}`,
      );
  }
}

/** Sends one Fetch request and returns its record batches undecoded. */
export async function fetchBytes(
  client: SimClient,
  topic: string,
  partition: number,
  from: number,
): Promise<{ readonly error: string; readonly bytes: Uint8Array; readonly watermark: number }> {
  const response = await client.send(Fetch, 12, {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: READ_BYTES_MAX,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic, partitions: [{ partition, fetchOffset: BigInt(from), partitionMaxBytes: READ_BYTES_MAX }] }],
    forgottenTopicsData: [],
  });
  const found = response.responses[0]!.partitions[0]!;
  const bytes = found.records ?? new Uint8Array(0);
  return { error: errorName(found.errorCode), bytes, watermark: Number(found.highWatermark) };
}

async function fetchOnce(
  client: SimClient,
  topic: string,
  partition: number,
  from: number,
): Promise<{ readonly records: readonly SeenRecord[]; readonly watermark: number }> {
  const { error, bytes, watermark } = await fetchBytes(client, topic, partition, from);
  if (error !== 'NONE') throw new Error(`${topic}/${partition} at ${from}: ${error}`);
  const records: SeenRecord[] = [];
  for (const batch of batchesIn(bytes)) {
    for (const { offset, key, value } of batch.records(compression, READ_BYTES_MAX)) {
      if (offset >= from) records.push(toSeenRecord({ partition, offset, key, value }));
    }
  }
  return { records, watermark };
}

/** A group's committed offsets by partition, with -1 for none. Undefined if the coordinator is not ready. */
export async function committedOffsets(
  client: Pick<SimClient, 'send'>,
  groupId: string,
  topic: string,
  partitions: number,
): Promise<readonly number[] | undefined> {
  const partitionIndexes = Array.from({ length: partitions }, (_, index) => index);
  const response = await client.send(OffsetFetch, 8, {
    groups: [{ groupId, topics: [{ name: topic, partitionIndexes }] }],
  });
  const found = response.groups[0]!;
  const rows = found.topics[0]?.partitions ?? [];
  if (found.errorCode !== 0 || rows.some(({ errorCode }) => errorCode !== 0)) return undefined;
  return rows.map(({ committedOffset }) => Number(committedOffset));
}
