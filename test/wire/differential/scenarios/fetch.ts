import { ZERO_UUID } from '@trunkline/kernel';
import { DeleteRecords, DeleteTopics, Fetch } from '@trunkline/kafka-protocol';
import { batch, fetch, fetchBody, fill, produce } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, createGroup, createTopic } from '../topics.js';

type Client = Awaited<ReturnType<Conversation['connect']>>;

/** Creates a topic with six records in three batches. The middle batch is compressed. */
async function filled(conversation: Conversation, client: Client, base: string, count = 3): Promise<Topic> {
  const topic = await createTopic(conversation, client, base);
  const batches = [batch(['a', 'b']), batch(['c', 'd'], { compression: 'gzip' }), batch(['e', 'f'])];
  await fill(client, topic, batches.slice(0, count));
  return topic;
}

async function deleteRecords(client: Client, { name }: Topic, offset: number): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }];
  const response = await client.send(DeleteRecords, 2, { topics, timeoutMs: 10_000 });
  const code = response.topics[0]?.partitions[0]?.errorCode;
  if (code !== 0) throw new Error(`deleting records from ${name} failed with error ${code}`);
}

/** Apache Kafka lists unknown topics last; our broker keeps the request order. */
const ANY_ORDER = { unordered: ['responses'] };

const EDGES = scenarios('fetch', {
  'an offset inside a batch returns the whole batch': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'within');
    for (const offset of [0, 1, 2, 3, 5]) await fetch(conversation, client, `from ${offset}`, topic, { offset });
  },
  'at the log end, beyond it and below 0': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'ends');
    for (const offset of [6, 7, 1000, -1, -2]) await fetch(conversation, client, `from ${offset}`, topic, { offset });
  },
  'below the log start': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'below-start');
    await deleteRecords(client, topic, 3);
    for (const offset of [0, 2, 3]) await fetch(conversation, client, `from ${offset}`, topic, { offset });
  },
  'an empty log': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'empty');
    for (const offset of [0, 1]) await fetch(conversation, client, `from ${offset}`, topic, { offset, maxWaitMs: 5 });
  },
  'leader epochs: current, future, none': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'epochs');
    for (const currentLeaderEpoch of [0, 1, 100, -1, -5]) {
      await fetch(conversation, client, `epoch ${currentLeaderEpoch}`, topic, { currentLeaderEpoch, version: 9 });
      await fetch(conversation, client, `epoch ${currentLeaderEpoch}`, topic, { currentLeaderEpoch, version: 17 });
    }
  },
  'the last fetched epoch': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'last-fetched');
    for (const lastFetchedEpoch of [0, 1, 9, -1]) {
      await fetch(conversation, client, `last epoch ${lastFetchedEpoch}`, topic, { lastFetchedEpoch, offset: 2 });
      await fetch(conversation, client, `last epoch ${lastFetchedEpoch}, at the end`, topic, {
        lastFetchedEpoch,
        offset: 6,
      });
      await fetch(conversation, client, `last epoch ${lastFetchedEpoch}, beyond`, topic, {
        lastFetchedEpoch,
        offset: 60,
      });
    }
  },
  'unknown topics, partitions and ids': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'unknown', 1);
    for (const version of [4, 12, 13, 18]) {
      await fetch(conversation, client, 'no such topic', NO_TOPIC, { version });
      await fetch(conversation, client, 'no such partition', topic, { version, partition: 3 });
      await fetch(conversation, client, 'a negative partition', topic, { version, partition: -1 });
      await conversation.send(client, 'one of two', Fetch, version, fetchBody([NO_TOPIC, topic]), ANY_ORDER);
    }
    await fetch(conversation, client, 'no id', { name: topic.name, id: ZERO_UUID }, { version: 13 });
  },
  'an invalid topic name': async (conversation) => {
    await fetch(conversation, await conversation.connect(), 'invalid characters', { name: 'a b', id: NO_TOPIC.id });
  },
  'an empty request': async (conversation) => {
    const client = await conversation.connect();
    for (const version of [4, 7, 12, 13]) {
      await conversation.send(client, 'no topics', Fetch, version, fetchBody([], { maxWaitMs: 10_000 }));
    }
  },
  'at least one batch whatever the limits': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'one-batch');
    await fetch(conversation, client, 'one byte per partition', topic, { partitionMaxBytes: 1 });
    await fetch(conversation, client, 'one byte in total', topic, { maxBytes: 1 });
    await fetch(conversation, client, 'no bytes', topic, { maxBytes: 0, partitionMaxBytes: 0 });
  },
  'limits that fall between batches': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'limits');
    await fill(client, topic, [batch(['a'.repeat(100)]), batch(['b'.repeat(100)]), batch(['c'.repeat(100)])]);
    const size = batch(['a'.repeat(100)]).byteLength;
    for (const partitionMaxBytes of [size - 1, size, 2 * size]) {
      await fetch(conversation, client, `${partitionMaxBytes - size} above one batch`, topic, { partitionMaxBytes });
    }
    await fetch(conversation, client, 'two batches in total', topic, { maxBytes: 2 * size });
  },
  'the total limit applies from the second partition onwards': async (conversation) => {
    const client = await conversation.connect();
    const first = await filled(conversation, client, 'share-a');
    const second = await filled(conversation, client, 'share-b');
    const size = batch(['a', 'b']).byteLength;
    for (const maxBytes of [1, size, 2 * size, 100_000]) {
      const body = fetchBody([first, second], { maxBytes, partitionMaxBytes: 1 });
      await conversation.send(client, `${maxBytes} bytes`, Fetch, 12, body);
    }
  },
  'a duplicate partition': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'twice', 1);
    await conversation.send(client, 'twice', Fetch, 12, fetchBody([topic, topic]));
    const [request] = fetchBody([topic]).topics;
    const partitions = [...request!.partitions, { ...request!.partitions[0]!, fetchOffset: 1n }];
    await conversation.send(client, 'twice in a topic', Fetch, 12, {
      ...fetchBody([]),
      topics: [{ ...request!, partitions }],
    });
  },
  'read_committed without transactions': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'committed');
    await fetch(conversation, client, 'committed', topic, { isolationLevel: 1 });
    await fetch(conversation, client, 'committed, at the end', topic, { isolationLevel: 1, offset: 6 });
  },
  'a long poll that completes with records': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'waits', 1);
    const pending = fetch(conversation, client, 'parked', topic, { offset: 2, maxWaitMs: 20_000 });
    await fill(await conversation.connect(), topic, [batch(['new'])]);
    await pending;
  },
  'a long poll that completes with enough bytes from two partitions': async (conversation) => {
    const client = await conversation.connect();
    const first = await filled(conversation, client, 'sum-a', 1);
    const second = await filled(conversation, client, 'sum-b', 1);
    const enough = 2 * batch(['x'.repeat(50)]).byteLength;
    const body = fetchBody([first, second], { offset: 2, maxWaitMs: 20_000, minBytes: enough });
    const pending = conversation.send(client, 'parked', Fetch, 12, body);
    const other = await conversation.connect();
    await fill(other, first, [batch(['x'.repeat(50)])]);
    await fill(other, second, [batch(['x'.repeat(50)])]);
    await pending;
  },
  'a long poll that times out': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'in-vain', 1);
    const startedMs = performance.now();
    await fetch(conversation, client, 'no records', topic, { offset: 2, maxWaitMs: 300 });
    conversation.record('waited for maxWaitMs', performance.now() - startedMs >= 290);
    await fetch(conversation, client, 'too few bytes', topic, { maxWaitMs: 50, minBytes: 1_000_000 });
  },
  'an offset out of range does not wait': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'no-wait', 1);
    const startedMs = performance.now();
    await fetch(conversation, client, 'out of range', topic, { offset: 99, maxWaitMs: 25_000 });
    conversation.record('responded immediately', performance.now() - startedMs < 5_000);
  },
  'a topic that is deleted while a fetch waits': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'deleted', 1);
    const pending = client.send(Fetch, 12, fetchBody([topic], { offset: 2, maxWaitMs: 20_000 }));
    const startedMs = performance.now();
    await (await conversation.connect()).send(DeleteTopics, 4, { topicNames: [topic.name], timeoutMs: 10_000 });
    const code = (await pending).responses[0]?.partitions[0]?.errorCode;
    conversation.record('the deletion is reported immediately', {
      rejected: code !== 0,
      immediately: performance.now() - startedMs < 10_000,
    });
  },
  'a fetch from an unknown replica': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'replica', 1);
    await conversation.send(client, 'replica 7', Fetch, 14, { ...fetchBody([topic]), replicaId: 7 });
  },
  'the legacy debugging replica id': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'debugging', 1);
    await conversation.send(client, 'replica -2', Fetch, 11, { ...fetchBody([topic]), replicaId: -2 });
  },
  'a rack without a closer replica': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'rack', 1);
    await conversation.send(client, 'rack', Fetch, 12, { ...fetchBody([topic]), rackId: 'a' });
  },
  'a different cluster id': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'cluster', 1);
    await conversation.send(client, 'cluster', Fetch, 12, { ...fetchBody([topic]), clusterId: 'another' });
  },
  'the offsets topic can be read': async (conversation) => {
    const client = await conversation.connect();
    await createGroup(conversation, client, 'reads-offsets');
    const topic = { name: '__consumer_offsets', id: NO_TOPIC.id };
    await conversation.send(client, 'offsets', Fetch, 11, fetchBody([topic], { offset: 0 }), {
      differs: ['records', 'highWatermark', 'lastStableOffset'],
    });
  },
});

const UNDEFINED = scenarios('fetch', {
  'an undefined isolation level': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'isolation', 1);
    await fetch(conversation, client, 'level 2', topic, { isolationLevel: 2 });
  },
  'negative limits': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'negative-limits');
    await fetch(conversation, client, 'negative bytes', topic, { maxBytes: -1, partitionMaxBytes: -1 });
  },
});

const CUT = scenarios('fetch', {
  'a limit that falls inside a batch': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'cut');
    await fill(client, topic, [batch(['a'.repeat(100)]), batch(['b'.repeat(100)])]);
    const partitionMaxBytes = batch(['a'.repeat(100)]).byteLength + 50;
    await fetch(conversation, client, 'one and a half', topic, { partitionMaxBytes });
  },
});

const UNKNOWN_WAITS = scenarios('fetch', {
  'an unknown topic together with one that has no new records': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'unknown-waits', 1);
    const startedMs = performance.now();
    await conversation.send(
      client,
      'both',
      Fetch,
      12,
      fetchBody([topic, NO_TOPIC], { offset: 2, maxWaitMs: 1_500 }),
      ANY_ORDER,
    );
    conversation.record('responded immediately', performance.now() - startedMs < 1_400);
  },
});

export const FETCH: readonly Scenario[] = [
  ...everyVersion('fetch', Fetch, [4, 18], 'reads the stored records', async (conversation, version) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, `fetch-v${version}`);
    await fetch(conversation, client, 'all', topic, { version });
    await fetch(conversation, client, 'from the third', topic, { version, offset: 3 });
    await fetch(conversation, client, 'at the end', topic, { version, offset: 6, maxWaitMs: 10 });
    await fetch(conversation, client, 'beyond', topic, { version, offset: 7, isolationLevel: 1 });
    await produce(conversation, client, 'more', topic, batch(['zstd'.repeat(30)], { compression: 'zstd' }));
    await fetch(conversation, client, 'zstd', topic, { version, offset: 6 });
  }),
  ...EDGES,
  ...UNDEFINED.map((scenario) =>
    intentionalDifference(
      scenario,
      'Apache Kafka fails with UNKNOWN_SERVER_ERROR; our broker returns INVALID_REQUEST or treats the limit as 0',
    ),
  ),
  ...CUT.map((scenario) =>
    intentionalDifference(
      scenario,
      'Apache Kafka truncates the last batch at the limit; our broker sends whole batches',
    ),
  ),
  ...UNKNOWN_WAITS.map((scenario) =>
    intentionalDifference(
      scenario,
      'our broker reports every error immediately; Apache Kafka delays an unknown topic until the others are ready',
    ),
  ),
];
