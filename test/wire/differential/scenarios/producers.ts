import { DescribeProducers, InitProducerId } from '@trunkline/kafka-protocol';
import { batch, produce } from '../batches.js';
import { type RawClient, until } from '@trunkline/test-support';
import type { Conversation } from '../conversation.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, createTopic } from '../topics.js';

const SEQUENCE_MAX = 2_147_483_647;

interface Producer {
  readonly producerId: bigint;
  /** Produces records with the given sequence number and epoch, and records the response. */
  readonly send: (sequence: number, count?: number, epoch?: number) => Promise<void>;
  readonly topic: Topic;
}

async function producer(conversation: Conversation, base: string): Promise<Producer> {
  const client = await conversation.connect();
  const topic = await createTopic(conversation, client, base);
  const producerId = await newProducerId(client);
  const send = async (baseSequence: number, count = 1, producerEpoch = 0): Promise<void> => {
    const values = Array.from({ length: count }, (_, index) => `${baseSequence}+${index}`);
    const records = batch(values, { producerId, producerEpoch, baseSequence });
    await produce(conversation, client, `${count} from ${baseSequence}, epoch ${producerEpoch}`, topic, records);
  };
  return { producerId, send, topic };
}

/** Retries, because Apache Kafka has no producer ids to hand out when it has just started. */
async function newProducerId(client: RawClient): Promise<bigint> {
  return until('a producer id', async () => {
    const body = { transactionalId: null, transactionTimeoutMs: 1 };
    const { errorCode, producerId } = await client.send(InitProducerId, 4, body);
    return errorCode === 0 ? producerId : undefined;
  });
}

/** A scenario that sends batches from one producer. Each batch is [sequence, count, epoch]. */
const sends =
  (base: string, ...batches: readonly (readonly [number, number?, number?])[]) =>
  async (conversation: Conversation): Promise<void> => {
    const { send } = await producer(conversation, base);
    for (const [sequence, count, epoch] of batches) await send(sequence, count, epoch);
  };

export const PRODUCERS: readonly Scenario[] = [
  ...everyVersion('producers', InitProducerId, [0, 5], 'issues an id', async (conversation, version) => {
    const client = await conversation.connect();
    await newProducerId(client);
    await conversation.send(client, 'none', InitProducerId, version, {
      transactionalId: null,
      transactionTimeoutMs: 1,
    });
  }),
  ...scenarios('producers', {
    'an idempotent producer gets a new id each time': async (conversation) => {
      const client = await conversation.connect();
      const body = { transactionalId: null, transactionTimeoutMs: -1, producerId: 5n, producerEpoch: 3 };
      const first = await conversation.send(client, 'first', InitProducerId, 4, body);
      const second = await conversation.send(client, 'second', InitProducerId, 4, body);
      conversation.record('differ', first?.producerId !== second?.producerId);
    },
    'only one of producer id and epoch': async (conversation) => {
      const client = await conversation.connect();
      const base = { transactionalId: null, transactionTimeoutMs: 1000 };
      await conversation.send(client, 'id', InitProducerId, 4, { ...base, producerId: 5n });
      await conversation.send(client, 'epoch', InitProducerId, 4, { ...base, producerEpoch: 5 });
    },
    'an empty transactional id': async (conversation) => {
      const body = { transactionalId: '', transactionTimeoutMs: 1000 };
      await conversation.send(await conversation.connect(), 'empty', InitProducerId, 4, body);
    },
    'consecutive sequences': sends('follow', [0, 2], [2, 1], [3, 3]),
    'a duplicate of the last batch': sends('duplicate', [0, 2], [2, 1], [2, 1]),
    'a duplicate of each of the last five batches': sends(
      'five',
      ...[0, 1, 2, 3, 4].map((at) => [at] as const),
      ...[0, 1, 2, 3, 4].map((at) => [at] as const),
      [5],
    ),
    'a duplicate that is older than five batches': sends('older', [0], [1], [2], [3], [4], [5], [0], [6]),
    'a batch that starts like a duplicate but is longer': sends('overlap', [0, 2], [0, 3], [1, 1]),
    'a gap': sends('gap', [0], [5], [1]),
    'a first sequence that is not 0': sends('first', [7], [8], [10]),
    'a new epoch starts at sequence 0': sends('epoch', [0], [1, 1, 1], [0, 1, 1], [1, 1, 1]),
    'an old epoch': sends('old', [0, 1, 2], [1, 1, 1], [0, 1, 0], [1, 1, 2]),
    'sequences wrap': sends('wrap', [SEQUENCE_MAX - 1, 2], [0, 1], [1, 1]),
    'sequences wrap within a batch': sends('wrap-within', [SEQUENCE_MAX, 3], [2, 1], [SEQUENCE_MAX, 3], [4, 1]),
    'a negative epoch': sends('negative-epoch', [0, 1, -1]),
    'batches without a producer id between a producer’s batches': async (conversation) => {
      const { send, topic } = await producer(conversation, 'between');
      await send(0);
      await produce(conversation, await conversation.connect(), 'nobody', topic, batch(['x']));
      await send(1);
    },
    'DescribeProducers returns the producer state of a partition': async (conversation) => {
      const { send, topic } = await producer(conversation, 'describe-producers');
      const client = await conversation.connect();
      const body = { topics: [{ name: topic.name, partitionIndexes: [0] }] };
      await conversation.send(client, 'before', DescribeProducers, 0, body);
      await send(0, 3, 1);
      await conversation.send(client, 'after', DescribeProducers, 0, body);
    },
    'DescribeProducers for unknown topics and partitions': async (conversation) => {
      const client = await conversation.connect();
      const { name } = await createTopic(conversation, client, 'describe-none');
      const unknown = { name: NO_TOPIC.name, partitionIndexes: [0] };
      await conversation.send(client, 'unknown', DescribeProducers, 0, {
        topics: [{ name, partitionIndexes: [4, 0, -1] }, unknown, { name: 'a b', partitionIndexes: [0] }],
      });
      await conversation.send(client, 'nothing', DescribeProducers, 0, { topics: [] });
    },
  }),
];
