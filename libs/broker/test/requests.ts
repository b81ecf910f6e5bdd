import { basename } from 'node:path';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import {
  AlterReplicaLogDirs,
  CreateTopics,
  DescribeLogDirs,
  errorName,
  Fetch,
  Produce,
  type AnyApi,
  type Decoded,
  type Encodable,
} from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch } from '@trunkline/kafka-records';

/** Sends a request to one broker. */
export type SendRequest = <A extends AnyApi>(
  api: A,
  version: number,
  body: Encodable<A['request']>,
) => Promise<Decoded<A['response']>>;

/** Paths inside a new temporary directory. */
export async function directories(...names: readonly string[]): Promise<readonly string[]> {
  const root = await mkdtemp(join(tmpdir(), 'trunkline-dirs-'));
  return names.map((name) => join(root, name));
}

export async function createTopic(send: SendRequest, name: string, numPartitions: number, replicas = 1): Promise<void> {
  const topic = { name, numPartitions, replicationFactor: replicas, assignments: [], configs: [] };
  const { topics } = await send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  if (topics[0]!.errorCode !== 0) throw new Error(`${name}: ${errorName(topics[0]!.errorCode)}`);
}

export async function produce(
  send: SendRequest,
  name: string,
  index: number,
  value: string,
  acks = -1,
): Promise<string> {
  const records = buildBatch([{ value: utf8(value), timestampMs: Date.now() }], { crc32c, codecs: compression });
  const topicData = [{ name, partitionData: [{ index, records }] }];
  const response = await send(Produce, 9, { transactionalId: null, acks, timeoutMs: 5_000, topicData });
  return errorName(response.responses[0]!.partitionResponses[0]!.errorCode);
}

/** All values of a partition. Rejects with the error name if a fetch fails. */
export async function valuesOf(send: SendRequest, topic: string, partition: number): Promise<readonly string[]> {
  const values: string[] = [];
  for (let fetchOffset = 0n; ;) {
    const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }] }];
    const { responses } = await send(Fetch, 12, { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [] });
    const found = responses[0]?.partitions[0];
    if (found !== undefined && found.errorCode !== 0) throw new Error(errorName(found.errorCode));
    const batches = [...batchesIn(found?.records ?? new Uint8Array(0))];
    if (batches.length === 0) return values;
    for (const batch of batches) for (const { value } of batch.records(compression)) values.push(fromUtf8(value!));
    fetchOffset = BigInt(batches.at(-1)!.nextOffset);
  }
}

export async function moveTo(
  send: SendRequest,
  path: string,
  name: string,
  partitions: readonly number[],
): Promise<string[]> {
  const dirs = [{ path, topics: [{ name, partitions }] }];
  const { results } = await send(AlterReplicaLogDirs, 2, { dirs });
  return results.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorName(errorCode)));
}

/**
 * The `topic-partition` names in each directory, with `+` after a copy. An offline directory has its error name
 * instead.
 */
export async function heldBy(send: SendRequest): Promise<Readonly<Record<string, string>>> {
  const { results } = await send(DescribeLogDirs, 4, { topics: null });
  const rows = results.map(({ logDir, errorCode, topics }) => {
    const held = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, isFutureKey }) => `${name}-${partitionIndex}${isFutureKey ? '+' : ''}`),
    );
    return [basename(logDir), errorCode === 0 ? held.toSorted().join(' ') : errorName(errorCode)];
  });
  return Object.fromEntries(rows) as Readonly<Record<string, string>>;
}
