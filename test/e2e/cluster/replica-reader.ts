import { type KafkaClient, KafkaError, type TopicPartition } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { compression } from '@trunkline/platform';
import { Fetch } from '@trunkline/kafka-protocol';
import { batchesIn, endTransactionMarkerOf } from '@trunkline/kafka-records';

export interface StoredRecord {
  readonly offset: number;
  readonly key: string | null;
  readonly value: string | null;
}

/** What one node serves of a partition with `read_committed`. */
export interface ReplicaContents {
  readonly records: readonly StoredRecord[];
  readonly highWatermark: number;
  readonly lastStableOffset: number;
}

const FETCH_BYTES = 1024 * 1024;
const FETCH_TIMEOUT_MS = 10_000;
/** The last version that names topics. Followers serve consumers from version 11 on. */
const FETCH_VERSION = 12;

/** Reads the committed records of one replica, leader or follower, from offset 0 to its last stable offset. */
export async function readReplica(
  client: KafkaClient,
  nodeId: number,
  source: TopicPartition,
): Promise<ReplicaContents> {
  const records: StoredRecord[] = [];
  for (let offset = 0; ;) {
    const response = await fetchFrom(client, nodeId, source, offset);
    const batches = [...batchesIn(response.records ?? new Uint8Array())];
    if (batches.length === 0) {
      const { highWatermark, lastStableOffset } = response;
      if (offset < lastStableOffset) throw new Error(`node ${nodeId} returned nothing at offset ${offset}`);
      return { records, highWatermark: Number(highWatermark), lastStableOffset: Number(lastStableOffset) };
    }
    const aborted = new Set(response.abortedTransactions);
    for (const batch of batches) {
      const abort = [...aborted].filter(
        (one) => one.producerId === batch.producerId && one.firstOffset <= batch.lastOffset,
      );
      if (batch.isControl) {
        if (batch.recordCount > 0 && endTransactionMarkerOf(batch) !== undefined)
          for (const one of abort) aborted.delete(one);
      } else if (!batch.isTransactional || abort.length === 0) {
        for (const { offset: at, key, value } of batch.records(compression)) {
          if (at >= offset) records.push({ offset: at, key: key && fromUtf8(key), value: value && fromUtf8(value) });
        }
      }
    }
    offset = batches.at(-1)!.nextOffset;
  }
}

async function fetchFrom(client: KafkaClient, nodeId: number, { topic, partition }: TopicPartition, offset: number) {
  await client.cluster.topic(topic); // Loads the addresses of the nodes.
  const partitions = [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: FETCH_BYTES }];
  const request = {
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: FETCH_BYTES,
    isolationLevel: 1,
    topics: [{ topic, partitions }],
  };
  const options = { timeoutMs: FETCH_TIMEOUT_MS, versionMax: FETCH_VERSION };
  const { body } = await client.cluster.request({ kind: 'node', nodeId }, Fetch, request, options);
  const response = body.responses[0]!.partitions[0]!;
  KafkaError.check(response.errorCode, `${topic}-${partition} on node ${nodeId}`);
  return response;
}
