import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  DescribeTransactions,
  EndTxn,
  FindCoordinator,
  InitProducerId,
  ListTransactions,
  type ListTransactionsRequest,
  errorCode,
} from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, intentionalDifference, scenarios } from '../scenario.js';
import { createTopic } from '../topics.js';

const FAMILY = 'transaction coordinator';
const TIMEOUT_MS = 600_000;
const CONCURRENT = errorCode('CONCURRENT_TRANSACTIONS');

/** A producer at epoch 0 with a topic of two partitions. Each method takes fields that replace the producer's own. */
async function producerOf(conversation: Conversation, base: string) {
  const client = await conversation.connect();
  const transactionalId = conversation.name(`txn-${base}`);
  const { name } = await createTopic(conversation, client, `txn-${base}`, { partitions: 2 });
  const fresh = { transactionalId, transactionTimeoutMs: TIMEOUT_MS };
  const { producerId } = await until('a producer id', async () => {
    await client.send(FindCoordinator, 2, { key: transactionalId, keyType: 1 });
    const response = await client.send(InitProducerId, 4, fresh);
    return response.errorCode === 0 ? response : undefined;
  });
  const own = { transactionalId, producerId, producerEpoch: 0 };
  type Other = Partial<typeof own>;
  const topics = (...partitions: number[]) => [{ name, partitions }];
  const unordered = ['resultsByPartition', 'resultsByTopicV3AndBelow', 'partitions', 'topics', 'transactionStates'];
  const settled = () =>
    until('the markers are written', async () => {
      const { transactionStates } = await client.send(DescribeTransactions, 0, { transactionalIds: [transactionalId] });
      return !transactionStates[0]!.transactionState.startsWith('Prepare');
    });
  return {
    client,
    own,
    fresh,
    topics,
    settled,
    init: (version: number, fields: object = {}) =>
      conversation.send(client, 'init', InitProducerId, version, { ...fresh, ...fields }),
    add: (version: number, other: Other = {}, added = topics(0), verifyOnly = false) => {
      const one = { ...own, ...other };
      const body =
        version >= 4
          ? { transactions: [{ ...one, verifyOnly, topics: added }] }
          : {
              v3AndBelowTransactionalId: one.transactionalId,
              v3AndBelowProducerId: one.producerId,
              v3AndBelowProducerEpoch: one.producerEpoch,
              v3AndBelowTopics: added,
            };
      return conversation.send(client, 'add', AddPartitionsToTxn, version, body, { unordered });
    },
    addOffsets: (version: number, other: Other = {}) =>
      conversation.send(client, 'add offsets', AddOffsetsToTxn, version, { ...own, ...other, groupId: 'a' }),
    end: async (version: number, committed: boolean, other: Other = {}) => {
      const label = `${committed ? 'commit' : 'abort'} at epoch ${other.producerEpoch ?? 0}`;
      await conversation.send(client, label, EndTxn, version, { ...own, ...other, committed });
      await settled();
    },
    describe: async (transactionalIds = [transactionalId]) => {
      const options = { unordered, differs: ['transactionStartTimeMs'] };
      const response = await conversation.send(
        client,
        'describe',
        DescribeTransactions,
        0,
        { transactionalIds },
        options,
      );
      conversation.record(
        'starts',
        response?.transactionStates.map((one) => Math.sign(Number(one.transactionStartTimeMs))),
      );
    },
    list: (version: number, filters: Partial<ListTransactionsRequest>) => {
      const body = { stateFilters: [], producerIdFilters: [producerId], ...filters };
      return conversation.send(client, 'list', ListTransactions, version, body, { unordered });
    },
    wrongProducers: [
      { producerEpoch: 7 },
      { producerId: producerId + 1_000_000n },
      { transactionalId: '' },
    ] as readonly Other[],
  };
}

type Producer = Awaited<ReturnType<typeof producerOf>>;

/** Repeats InitProducerId as a client does, and records the final response. */
async function initUntilDone(conversation: Conversation, { client, fresh }: Producer): Promise<void> {
  const response = await until('the open transaction is aborted', async () =>
    [await client.send(InitProducerId, 4, fresh)].find((one) => one.errorCode !== CONCURRENT),
  );
  conversation.record('init', response);
}

export const TRANSACTIONS: readonly Scenario[] = [
  ...everyVersion(FAMILY, InitProducerId, [0, 5], 'errors and new epochs', async (conversation, version) => {
    const producer = await producerOf(conversation, `init${version}`);
    const { producerId } = producer.own;
    for (const transactionTimeoutMs of [0, -1, 900_001]) await producer.init(version, { transactionTimeoutMs });
    await producer.init(version, { transactionTimeoutMs: 1234 });
    await producer.describe();
    if (version < 3) return;
    for (const producerEpoch of [0, 5, 1, 1, 0, 2]) await producer.init(version, { producerId, producerEpoch });
    await producer.init(version, { producerId: producerId + 1_000_000n, producerEpoch: 3 });
  }),
  ...everyVersion(FAMILY, AddPartitionsToTxn, [0, 5], 'errors and partitions', async (conversation, version) => {
    const producer = await producerOf(conversation, `add${version}`);
    for (const other of producer.wrongProducers) await producer.add(version, other);
    await producer.add(version, {}, producer.topics(0, 2, -1));
    await producer.describe();
    await producer.add(version);
    await producer.add(version, {}, producer.topics(0, 1, 1));
    await producer.describe();
  }),
  ...everyVersion(FAMILY, AddPartitionsToTxn, [4, 5], 'verifies', async (conversation, version) => {
    const producer = await producerOf(conversation, `verify${version}`);
    const verify = (other = {}) => producer.add(version, other, producer.topics(0, 1), true);
    for (const other of [{}, ...producer.wrongProducers]) await verify(other);
    await producer.add(3);
    await verify();
    await producer.end(3, true);
    await verify();
  }),
  ...everyVersion(FAMILY, AddOffsetsToTxn, [0, 4], 'errors and the partition', async (conversation, version) => {
    const producer = await producerOf(conversation, `offsets${version}`);
    for (const other of [...producer.wrongProducers, {}]) await producer.addOffsets(version, other);
    await producer.describe();
  }),
  ...everyVersion(FAMILY, EndTxn, [0, 5], 'errors, outcomes and retries', async (conversation, version) => {
    const producer = await producerOf(conversation, `end${version}`);
    await producer.end(version, true);
    await producer.add(3);
    for (const other of producer.wrongProducers) await producer.end(version, true, other);
    for (const committed of [true, true, false]) await producer.end(version, committed);
    await producer.describe();
    const next = { producerEpoch: version < 5 ? 0 : 1 };
    await producer.add(3, next);
    for (const committed of [false, false, true]) await producer.end(version, committed, next);
    await producer.describe();
  }),
  ...everyVersion(FAMILY, EndTxn, [4, 5], 'without partitions', async (conversation, version) => {
    const producer = await producerOf(conversation, `empty${version}`);
    await producer.end(version, false);
    await producer.describe();
    for (const committed of [true, false]) await producer.end(version, committed, { producerEpoch: 1 });
    await producer.describe();
  }),
  ...everyVersion(FAMILY, ListTransactions, [0, 2], 'filters', async (conversation, version) => {
    const producer = await producerOf(conversation, `list${version}`);
    await producer.list(version, {});
    if (version >= 1) await producer.list(version, { durationFilter: 3_600_000n });
    await producer.add(3);
    for (const stateFilters of [['Ongoing'], ['Empty', 'Dead'], ['ongoing'], ['Ongoing', 'Open']]) {
      await producer.list(version, { stateFilters });
    }
    await producer.list(version, { producerIdFilters: [-5n] });
    if (version >= 1) await producer.list(version, { durationFilter: 3_600_000n });
    if (version < 2) return;
    for (const transactionalIdPattern of ['', 'txn-list2-.*', 'list2', '(']) {
      await producer.list(version, { transactionalIdPattern });
    }
  }),
  ...scenarios(FAMILY, {
    'FindCoordinator, and an id that is unknown': async (conversation) => {
      const producer = await producerOf(conversation, 'unknown');
      await conversation.send(producer.client, 'one', FindCoordinator, 3, { keyType: 1, key: 'a' });
      await conversation.send(producer.client, 'two', FindCoordinator, 6, { keyType: 1, coordinatorKeys: ['a', ''] });
      // Equal hash codes keep the unknown id in a shard that is known to be loaded.
      const known = await producerOf(conversation, 'Aa');
      const unknown = { transactionalId: conversation.name('txn-BB') };
      await known.describe([unknown.transactionalId, '']);
      await known.add(3, unknown);
      await known.addOffsets(3, unknown);
      await known.end(5, false, unknown);
      await known.init(4, { ...unknown, producerId: 5n, producerEpoch: 5 });
    },
    'a new instance aborts the open transaction and fences the old one': async (conversation) => {
      const producer = await producerOf(conversation, 'fence');
      await producer.add(3);
      await initUntilDone(conversation, producer);
      await producer.describe();
      await producer.add(3);
      for (const version of [1, 4, 5]) await producer.end(version, true);
      await producer.init(4, producer.own);
    },
    'a transaction of version 2 is committed with an older EndTxn, as Flink does': async (conversation) => {
      const producer = await producerOf(conversation, 'resume');
      await producer.add(5);
      for (const committed of [true, true]) await producer.end(4, committed);
      await producer.describe();
    },
    'InitProducerId with the epoch from before the latest EndTxn': async (conversation) => {
      const producer = await producerOf(conversation, 'missed');
      await producer.add(5);
      await producer.end(5, true);
      await producer.end(4, true);
      await producer.init(4, producer.own);
    },
  }),
  ...scenarios(FAMILY, {
    'InitProducerId from a fenced instance during its successor’s transaction': async (conversation) => {
      const producer = await producerOf(conversation, 'zombie');
      await producer.init(4);
      await producer.add(3, { producerEpoch: 1 });
      await producer.init(4, producer.own);
    },
  }).map((one) => intentionalDifference(one, 'Kafka aborts the successor’s transaction before it checks the epoch')),
];
