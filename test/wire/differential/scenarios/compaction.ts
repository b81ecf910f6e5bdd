import { fromUtf8, utf8 } from '@trunkline/kernel';
import { compression } from '@trunkline/platform';
import {
  AddPartitionsToTxn,
  EndTxn,
  Fetch,
  FindCoordinator,
  IncrementalAlterConfigs,
  InitProducerId,
  ListOffsets,
  Produce,
} from '@trunkline/kafka-protocol';
import { type BatchOptions, batchesIn } from '@trunkline/kafka-records';
import { type RawClient, until } from '@trunkline/test-support';
import { BASE_TIMESTAMP_MS, batch, fetchBody, fill, produceBody } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { intentionalDifference, type Scenario, scenarios } from '../scenario.js';
import { createTopic, type Topic } from '../topics.js';

const SEGMENT_MS = 600_000;
const TIMEOUT_MS = 30_000;

/** Builds a batch from `key=value` texts. An empty part is null. Timestamps ascend from `atMs` after the base. */
function keyed(texts: string, atMs: number, options: Partial<BatchOptions> = {}): Uint8Array {
  const records = texts.split(' ').map((text, index) => {
    const [key = null, value = null] = text.split('=').map((part) => (part === '' ? null : utf8(part)));
    return { key, value, timestampMs: BASE_TIMESTAMP_MS + atMs + index };
  });
  return batch(records, options);
}

async function setUp(conversation: Conversation, base: string, configs: Record<string, string> = {}) {
  const client = await conversation.connect();
  const topic = await createTopic(conversation, client, base, {
    configs: { 'segment.ms': `${SEGMENT_MS}`, ...configs },
  });
  return { client, topic };
}

/** The records of the partition. Empty batches are left out, because only our broker keeps placeholders. */
async function recordsOf(client: RawClient, topic: Topic) {
  const records = [];
  for (let offset = 0; ;) {
    const { responses } = await client.send(Fetch, 12, fetchBody([topic], { offset }));
    const batches = [...batchesIn(responses[0]!.partitions[0]!.records ?? new Uint8Array(0))];
    if (batches.length === 0) return records;
    for (const each of batches) {
      const { baseOffset, lastOffset, attributes, isControl } = each;
      for (const { offset: at, key, value, timestampMs } of each.records(compression)) {
        const text = isControl ? 'marker' : `${key ? fromUtf8(key) : ''}=${value ? fromUtf8(value) : ''}`;
        const times = isControl ? [] : [timestampMs, each.maxTimestamp];
        // Kafka gives an unneeded marker its delete horizon one cleaning later.
        records.push({ at, text, times, baseOffset, lastOffset, attributes: isControl ? 0 : attributes });
      }
    }
    offset = batches.at(-1)!.nextOffset;
  }
}

/** Rolls the segment, turns compaction on, and waits until `removed` is gone. */
async function enableCompaction(
  conversation: Conversation,
  client: RawClient,
  topic: Topic,
  removed: string,
): Promise<void> {
  await fill(client, topic, [keyed('active=1', 2 * SEGMENT_MS)]);
  const configs = [{ name: 'cleanup.policy', configOperation: 0, value: 'compact' }];
  const resources = [{ resourceType: 2, resourceName: topic.name, configs }];
  await conversation.send(client, 'compact', IncrementalAlterConfigs, 1, { resources, validateOnly: false });
  await untilRemoved(client, topic, removed);
}

async function untilRemoved(client: RawClient, topic: Topic, removed: string): Promise<void> {
  const isCleaned = async () => {
    const records = await recordsOf(client, topic);
    return records.at(-1)?.text === 'active=1' && records.every(({ text }) => text !== removed);
  };
  await until(`${removed} is removed`, isCleaned, TIMEOUT_MS);
}

async function compact(conversation: Conversation, client: RawClient, topic: Topic, removed: string): Promise<void> {
  await enableCompaction(conversation, client, topic, removed);
  conversation.record('records', await recordsOf(client, topic));
}

const EQUAL = scenarios('compaction', {
  'every codec, tombstones and lookups by time': async (conversation) => {
    const { client, topic } = await setUp(conversation, 'compact-codecs');
    const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
    await fill(client, topic, [
      keyed('a=old b=old', 0),
      ...codecs.map((type, index) =>
        keyed(`a=${type} ${type}=1 ${type}-gone= b=${type}`, 10 + 10 * index, { compression: type }),
      ),
      keyed('a=new', 100),
    ]);
    await compact(conversation, client, topic, 'a=old');
    for (const timestamp of [-1, -2, -3, ...[0, 11, 13, 20, 53, 54, 101].map((ms) => BASE_TIMESTAMP_MS + ms)]) {
      const partitions = [{ partitionIndex: 0, timestamp: BigInt(timestamp) }];
      const body = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic.name, partitions }] };
      await conversation.send(client, `time ${timestamp}`, ListOffsets, 7, body);
    }
  },
  'an expired tombstone': async (conversation) => {
    const { client, topic } = await setUp(conversation, 'compact-expired', {
      'delete.retention.ms': '0',
      'min.cleanable.dirty.ratio': '0',
    });
    await fill(client, topic, [keyed('a=1 b=1', 0), keyed('a= c=1', 10)]);
    await enableCompaction(conversation, client, topic, 'a=1');
    // Kafka removes an expired tombstone only when new records make the log dirty again.
    await fill(client, topic, [keyed('active=1', 4 * SEGMENT_MS)]);
    await untilRemoved(client, topic, 'a=');
    conversation.record('records', await recordsOf(client, topic));
  },
  'aborted and committed transactions': async (conversation) => {
    const { client, topic } = await setUp(conversation, 'compact-transactions');
    const transactionalId = topic.name;
    const { producerId } = await until('a producer id', async () => {
      await client.send(FindCoordinator, 2, { key: transactionalId, keyType: 1 });
      const response = await client.send(InitProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 });
      return response.errorCode === 0 ? response : undefined;
    });
    await fill(client, topic, [keyed('a=1 b=1', 0)]);
    for (const [baseSequence, committed] of [false, true].entries()) {
      const added = {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: 0,
        v3AndBelowTopics: [{ name: topic.name, partitions: [0] }],
      };
      const producer = { producerId, producerEpoch: 0 };
      const records = keyed(committed ? 'b=committed' : 'a=aborted', 10, {
        ...producer,
        baseSequence,
        isTransactional: true,
      });
      await until('the transaction has begun', async () => {
        await client.send(AddPartitionsToTxn, 3, added);
        const { responses } = await client.send(Produce, 9, produceBody(topic, records, { transactionalId }));
        return responses[0]!.partitionResponses[0]!.errorCode === 0;
      });
      await client.send(EndTxn, 3, { transactionalId, ...producer, committed });
      await until('the marker is written', async () => (await recordsOf(client, topic)).at(-1)?.text === 'marker');
    }
    await compact(conversation, client, topic, 'b=1');
  },
});

const [KEYLESS] = scenarios('compaction', {
  'records from before the policy required keys': async (conversation) => {
    const { client, topic } = await setUp(conversation, 'compact-keyless');
    await fill(client, topic, [keyed('=keyless a=1 a=2', 0)]);
    await compact(conversation, client, topic, 'a=1');
  },
});

export const COMPACTION: readonly Scenario[] = [
  ...EQUAL,
  intentionalDifference(
    KEYLESS!,
    'Kafka discards records without a key; we keep them, because nothing supersedes them',
  ),
];
