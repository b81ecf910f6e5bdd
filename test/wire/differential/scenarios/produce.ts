import { Produce } from '@trunkline/kafka-protocol';
import { batch, fill, recordBatches, produce, produceBody } from '../batches.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, createGroup, createTopic } from '../topics.js';

export const PRODUCE: readonly Scenario[] = [
  ...everyVersion('produce', Produce, [3, 13], 'appends and returns the offset', async (conversation, version) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, `produce-v${version}`);
    await produce(conversation, client, 'first', topic, batch(['a', 'b']), { version });
    await produce(conversation, client, 'second', topic, batch(['c']), { version, acks: 1 });
    await produce(conversation, client, 'unknown partition', topic, batch(['c']), { version, partition: 7 });
    await produce(conversation, client, 'unknown topic', NO_TOPIC, batch(['c']), { version });
    await produce(conversation, client, 'two batches', topic, twice(batch(['c'])), { version });
    await recordBatches(conversation, client, 'log', topic);
  }),
  ...scenarios('produce', {
    'versions 0 to 2 close the connection although they are advertised': async (conversation) => {
      const frame = new Uint8Array([0, 0, 0, 10, 0, 0, 0, 2, 0, 0, 0, 1, 0xff, 0xff]);
      await conversation.expectClose(await conversation.connect(), 'version 2', frame);
    },
    'acks=2 is rejected for each partition': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'acks-2');
      await produce(conversation, client, 'acks 2', topic, batch(['a']), { acks: 2 });
      await produce(conversation, client, 'acks -2, version 11', topic, batch(['a']), { acks: -2, version: 11 });
      await recordBatches(conversation, client, 'log', topic);
    },
    'acks=0 gets no response': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'acks-0');
      client.sendOnly(Produce, 9, produceBody(topic, batch(['a']), { acks: 0 }));
      await produce(conversation, client, 'the next', topic, batch(['b']));
    },
    'acks=0 with an error closes the connection': async (conversation) => {
      const client = await conversation.connect();
      client.sendOnly(Produce, 9, produceBody(NO_TOPIC, batch(['a']), { acks: 0 }));
      await client.closed;
      conversation.record('closed', client.open);
    },
    'partitions of one request succeed or fail independently': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'one-by-one', { partitions: 2 });
      const records = batch(['a']);
      const partitionData = [
        { index: 1, records },
        { index: 5, records },
        { index: 0, records: new Uint8Array(0) },
      ];
      const topicData = [
        { name: NO_TOPIC.name, topicId: NO_TOPIC.id, partitionData: [{ index: 0, records }] },
        { name: topic.name, topicId: topic.id, partitionData },
      ];
      const body = { acks: 1, timeoutMs: 5000, topicData };
      // Apache Kafka lists partitions that failed early last; our broker keeps the request order.
      const unordered = ['responses', 'partitionResponses'];
      await conversation.send(client, 'by name', Produce, 9, body, { unordered });
      await conversation.send(client, 'by id', Produce, 13, body, { unordered });
    },
    'a request without topics gets a response without topics': async (conversation) => {
      const body = { acks: -1, timeoutMs: 5000, topicData: [] };
      await conversation.send(await conversation.connect(), 'no topics', Produce, 9, body);
    },
    'a topic without partitions': async (conversation) => {
      const client = await conversation.connect();
      const { name, id } = await createTopic(conversation, client, 'no-partitions');
      const topicData = [{ name, topicId: id, partitionData: [] }];
      await conversation.send(client, 'no partitions', Produce, 9, { acks: -1, timeoutMs: 5000, topicData });
    },
    'an invalid topic name': async (conversation) => {
      const client = await conversation.connect();
      await produce(conversation, client, 'invalid characters', { name: 'a b/c', id: NO_TOPIC.id }, batch(['a']));
      await produce(conversation, client, 'empty', { name: '', id: NO_TOPIC.id }, batch(['a']));
    },
    'a negative partition': async (conversation) => {
      const client = await conversation.connect();
      await produce(conversation, client, '-1', await createTopic(conversation, client, 'negative'), batch(['a']), {
        partition: -1,
      });
    },
    'the internal topic rejects records from clients': async (conversation) => {
      const client = await conversation.connect();
      await createGroup(conversation, client, 'internal');
      await produce(conversation, client, 'offsets', { name: '__consumer_offsets', id: NO_TOPIC.id }, batch(['a']));
    },
    'min.insync.replicas is capped at the replication factor': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'min-isr', { configs: { 'min.insync.replicas': '2' } });
      await produce(conversation, client, 'acks all', topic, batch(['a']));
      await produce(conversation, client, 'acks 1', topic, batch(['a']), { acks: 1 });
    },
    'a transactional batch without a transactional id': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'no-txn-id');
      const options = { isTransactional: true, producerId: 9000n, producerEpoch: 0, baseSequence: 0 };
      await produce(conversation, client, 'transactional', topic, batch(['a'], options));
    },
    'LogAppendTime is returned and stored': async (conversation) => {
      const client = await conversation.connect();
      const configs = { 'message.timestamp.type': 'LogAppendTime' };
      const topic = await createTopic(conversation, client, 'log-append-time', { configs });
      for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
        await produce(conversation, client, compression, topic, batch(['a'.repeat(99), 'b'], { compression }));
      }
      await produce(conversation, client, 'without a timestamp', topic, batch([{ value: null, timestampMs: -1 }]));
      await recordBatches(conversation, client, 'log', topic);
    },
    'timestamps out of bounds are INVALID_TIMESTAMP': async (conversation) => {
      const client = await conversation.connect();
      const configs = { 'message.timestamp.before.max.ms': '3600000', 'message.timestamp.after.max.ms': '3600000' };
      const topic = await createTopic(conversation, client, 'time-bounds', { configs });
      const now = Date.now();
      const at = (...times: number[]) => batch(times.map((timestampMs) => ({ value: null, timestampMs })));
      await produce(conversation, client, 'too old', topic, at(now, now - 7_200_000, now - 7_200_000));
      await produce(conversation, client, 'too new', topic, at(now, now + 7_200_000));
      await produce(conversation, client, 'too new, version 7', topic, at(now + 7_200_000), { version: 7 });
      await produce(conversation, client, 'within', topic, at(now - 1_800_000, now + 1_800_000));
      await produce(conversation, client, 'none', topic, at(-1));
    },
    'timestamps far in the future are rejected by default': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'future');
      const timestampMs = Date.now() + 366 * 86_400_000;
      await produce(conversation, client, 'in a year', topic, batch([{ value: null, timestampMs }]));
      await produce(conversation, client, 'timestamp 0', topic, batch([{ value: null, timestampMs: 0 }]));
    },
    'a negative timestamp': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'negative-time');
      await produce(conversation, client, '-2', topic, batch([{ value: null, timestampMs: -2 }]));
      await produce(conversation, client, 'one of two is -1', topic, batch(['a', { value: null, timestampMs: -1 }]));
    },
    'a topic with its own compression type': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'gzip-topic', { configs: { 'compression.type': 'gzip' } });
      await produce(conversation, client, 'gzip', topic, batch(['a'.repeat(500)], { compression: 'gzip' }));
    },
    'offsets continue across requests': async (conversation) => {
      const client = await conversation.connect();
      const topic = await createTopic(conversation, client, 'go-on');
      await fill(client, topic, [batch(['a', 'b', 'c']), batch(['d'], { compression: 'lz4' })]);
      await produce(conversation, client, 'fifth', topic, batch(['e']));
      await recordBatches(conversation, client, 'log', topic);
    },
  }),
];

function twice(one: Uint8Array): Uint8Array {
  const both = new Uint8Array(one.byteLength * 2);
  both.set(one);
  both.set(one, one.byteLength);
  return both;
}
