import {
  AddPartitionsToTxn,
  DeleteRecords,
  DescribeProducers,
  Fetch,
  FindCoordinator,
  InitProducerId,
  ListOffsets,
  Produce,
  WriteTxnMarkers,
} from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import { type RawClient, until } from '@trunkline/test-support';
import { BASE_TIMESTAMP_MS, batch, fetchBody, fill, produce } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, createTopic } from '../topics.js';

const FAMILY = 'transactions in a partition';

interface Marker {
  readonly epoch?: number;
  readonly coordinatorEpoch?: number;
  readonly transactionVersion?: number;
  readonly version?: number;
  readonly topics?: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[];
}

/** A producer whose transactions the scenario ends with its own markers, so that no coordinator's timing matters. */
async function producerOf(conversation: Conversation, client: RawClient, topic: Topic, base: string) {
  const transactionalId = conversation.name(base);
  const { producerId } = await until('a producer id', async () => {
    await client.send(FindCoordinator, 2, { key: transactionalId, keyType: 1 });
    const response = await client.send(InitProducerId, 4, { transactionalId, transactionTimeoutMs: 600_000 });
    return response.errorCode === 0 ? response : undefined;
  });
  const records = (baseSequence: number, producerEpoch = 0) =>
    batch([`${baseSequence}`], { producerId, producerEpoch, baseSequence, isTransactional: true });
  return {
    producerId,
    transactionalId,
    records,
    add: () =>
      client.send(AddPartitionsToTxn, 3, {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: 0,
        v3AndBelowTopics: [{ name: topic.name, partitions: [0] }],
      }),
    write: (sequence: number, version = 12, epoch = 0) =>
      produce(conversation, client, `sequence ${sequence}, epoch ${epoch}`, topic, records(sequence, epoch), {
        transactionalId,
        version,
      }),
    end: (transactionResult: boolean, marker: Marker = {}) => {
      const { epoch: producerEpoch = 0, coordinatorEpoch = 5, transactionVersion = 0, version = 2 } = marker;
      const topics = marker.topics ?? [{ name: topic.name, partitionIndexes: [0] }];
      const markers = [{ producerId, producerEpoch, transactionResult, coordinatorEpoch, transactionVersion, topics }];
      const unordered = ['topics', 'partitions'];
      return conversation.send(client, JSON.stringify(marker), WriteTxnMarkers, version, { markers }, { unordered });
    },
  };
}

async function setUp(conversation: Conversation, base: string) {
  const client = await conversation.connect();
  const topic = await createTopic(conversation, client, base, { partitions: 2 });
  const { name } = topic;
  /** Records what both isolation levels see. Producer ids and the timestamps of markers differ between brokers. */
  const observe = async (offset = 0, partitionMaxBytes = 1_000_000): Promise<void> => {
    for (const isolationLevel of [0, 1]) {
      const body = fetchBody([topic], { isolationLevel, offset, partitionMaxBytes });
      const { records, abortedTransactions, ...rest } = (await client.send(Fetch, 12, body)).responses[0]!
        .partitions[0]!;
      const batches = [...batchesIn(records!)].map((at) => [at.baseOffset, at.attributes, at.sizeBytes]);
      // Apache Kafka also lists transactions that start after the last batch, which no consumer needs.
      const last = batches.at(-1)?.[0] ?? -1;
      const listed = abortedTransactions?.filter(({ firstOffset }) => firstOffset <= last) ?? null;
      const seen = { ...rest, abortedTransactions: listed, batches };
      conversation.record(`fetch ${offset}, level ${isolationLevel}`, seen, { unordered: ['abortedTransactions'] });
      for (const timestamp of [-1n, BigInt(BASE_TIMESTAMP_MS)]) {
        const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp }] }];
        const request = { replicaId: -1, isolationLevel, topics };
        await conversation.send(client, 'offsets', ListOffsets, 7, request, { differs: ['timestamp'] });
      }
    }
    const topics = [{ name, partitionIndexes: [0] }];
    await conversation.send(client, 'producers', DescribeProducers, 0, { topics }, { unordered: ['activeProducers'] });
  };
  return { client, topic, observe, ...(await producerOf(conversation, client, topic, base)) };
}

export const PARTITION_TRANSACTIONS: readonly Scenario[] = [
  ...everyVersion(FAMILY, Produce, [10, 12], 'to a partition that was not added', async (conversation, version) => {
    const { write, add, observe } = await setUp(conversation, `not-added-${version}`);
    await write(0, version);
    await observe();
    await add();
    await write(0, version);
    await observe();
  }),
  ...everyVersion(FAMILY, Produce, [11, 12], 'with a wrong identity', async (conversation, version) => {
    const { client, topic, records, write, add, transactionalId } = await setUp(conversation, `identity-${version}`);
    await add();
    await write(0, version, 3);
    const options = { transactionalId, version };
    const stranger = batch(['a'], { producerId: 999_999n, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    await produce(conversation, client, 'other producer', topic, stranger, options);
    await produce(conversation, client, 'unknown topic', NO_TOPIC, records(0), options);
    const partitionData = [records(0), stranger].map((bytes, index) => ({ index, records: bytes }));
    const body = { transactionalId, acks: -1, timeoutMs: 10_000, topicData: [{ name: topic.name, partitionData }] };
    await conversation.send(client, 'two producers', Produce, version, body, { unordered: ['partitionResponses'] });
  }),
  ...everyVersion(FAMILY, Produce, [11, 12], 'with wrong sequences', async (conversation, version) => {
    const { client, topic, producerId, write, add, end } = await setUp(conversation, `sequences-${version}`);
    await add();
    for (const sequence of [3, 0, 0, 4, 1]) await write(sequence, version);
    const plain = batch(['a'], { producerId, producerEpoch: 0, baseSequence: version === 11 ? 5 : 2 });
    await produce(conversation, client, 'not transactional', topic, plain);
    await end(false, { epoch: 1 });
    await write(2, version);
  }),
  ...everyVersion(FAMILY, WriteTxnMarkers, [1, 2], 'with errors', async (conversation, version) => {
    const { topic, write, end, observe } = await setUp(conversation, `markers-${version}`);
    await write(0);
    const topics = [
      { name: NO_TOPIC.name, partitionIndexes: [0] },
      { name: topic.name, partitionIndexes: [1, 9] },
    ];
    await end(true, { version, topics });
    await end(true, { version, transactionVersion: 2 });
    await end(true, { version, transactionVersion: 2, epoch: 1 });
    await end(true, { version, transactionVersion: 2, epoch: 1 });
    await end(false, { version });
    await end(false, { version, epoch: 1, coordinatorEpoch: 4 });
    await observe();
  }),
  ...scenarios(FAMILY, {
    'interleaved commits and aborts': async (conversation) => {
      const first = await setUp(conversation, 'interleaved');
      const { client, topic, observe } = first;
      const second = await producerOf(conversation, client, topic, 'interleaved-second');
      await fill(client, topic, [batch(['plain'])]);
      await first.write(0);
      await second.write(0);
      await second.end(false);
      await observe();
      await second.write(1);
      await first.end(false);
      await observe();
      await second.end(true);
      for (const offset of [0, 3, 4, 6, 7]) await observe(offset);
      await observe(2, 1);
    },
    'records deleted inside an open transaction': async (conversation) => {
      const { client, topic, write, end, observe } = await setUp(conversation, 'deleted-open');
      for (const sequence of [0, 1, 2]) await write(sequence);
      const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, offset: 2n }] }];
      await conversation.send(client, 'delete', DeleteRecords, 2, { topics, timeoutMs: 10_000 });
      await observe(2);
      await end(false);
      await observe(2);
    },
  }),
];
