import { afterEach, describe, expect, it } from '@jest/globals';
import { type ErrorName, InitProducerId, Produce, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import { HostileHarness, NO_LEAKS, OFFSET_MAX, TOPIC_ID } from '../../test/hostile-harness.js';
import { Producer } from '../producer/producer.js';
import type { ProducerOptions } from '../producer/producer-options.js';

/** The most requests that one record may cause in ten seconds. */
const REQUESTS_MAX = 200;
const BUSY_LOOP_LIMIT = 2_000;
const RECORD = { topic: 't', partition: 0, value: new Uint8Array(3) };

type PartitionResult = Partial<ResponseOf<typeof Produce>['responses'][number]['partitionResponses'][number]>;

let harness: HostileHarness;
let producer: Producer;

afterEach(async () => {
  await harness.outcome(producer.close(), 60_000);
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

function written(
  result: PartitionResult = {},
  over: Partial<ResponseOf<typeof Produce>> = {},
): ResponseOf<typeof Produce> {
  const partition = { index: 0, errorCode: 0, baseOffset: 7n, logAppendTimeMs: -1n, logStartOffset: 0n, ...result };
  return { responses: [{ topicId: TOPIC_ID, name: 't', partitionResponses: [partition] }], throttleTimeMs: 0, ...over };
}

function identity(producerId: bigint, producerEpoch = 0, code: ErrorName = 'NONE'): ResponseOf<typeof InitProducerId> {
  return { throttleTimeMs: 0, errorCode: errorCode(code), producerId, producerEpoch };
}

/** Sends one record, while the broker responds to each Produce with the given function. */
async function send(
  respond: (time: number) => ResponseOf<typeof Produce> | Uint8Array | 'silence' | 'hang up',
  options: ProducerOptions = {},
  id = identity(4n),
) {
  harness = new HostileHarness();
  let time = 0;
  harness.broker().on(Produce, () => (time > BUSY_LOOP_LIMIT ? 'silence' : respond(time++)));
  harness.broker().on(InitProducerId, () => (time++ > BUSY_LOOP_LIMIT ? 'silence' : id));
  await harness.client.connect();
  producer = new Producer(harness.client.cluster, { deliveryTimeoutMs: 10_000, requestTimeoutMs: 2_000, ...options });
  return await harness.outcome(producer.send(RECORD), 30_000);
}

describe('a hostile broker of a producer', () => {
  it.each([
    'NOT_LEADER_OR_FOLLOWER',
    'NOT_ENOUGH_REPLICAS',
    'KAFKA_STORAGE_ERROR',
    'UNKNOWN_TOPIC_ID',
    'CORRUPT_MESSAGE',
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    'UNKNOWN_PRODUCER_ID',
    'INVALID_PRODUCER_EPOCH',
    'DUPLICATE_SEQUENCE_NUMBER',
    'UNKNOWN_SERVER_ERROR',
    'MESSAGE_TOO_LARGE',
  ] as const)('that always reports %s settles the record in time and without a busy loop', async (code) => {
    expect(await send(() => written({ errorCode: errorCode(code) }))).not.toBe('hangs');
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('that reports an unknown code causes UNKNOWN_SERVER_ERROR', async () => {
    expect(await send(() => written({ errorCode: 31_999 }))).toBe('UNKNOWN_SERVER_ERROR');
  });

  it('that keeps naming itself as the new leader settles the record in time', async () => {
    const outcome = await send((time) =>
      written({
        errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'),
        currentLeader: { leaderId: 1, leaderEpoch: time + 2 },
      }),
    );
    expect(outcome).not.toBe('hangs');
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('that names a nonexistent leader settles the record in time', async () => {
    const outcome = await send((time) =>
      written(
        { errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'), currentLeader: { leaderId: 9, leaderEpoch: time + 2 } },
        { nodeEndpoints: [{ nodeId: 9, host: 'nowhere', port: 1, rack: null }] },
      ),
    );
    expect(outcome).not.toBe('hangs');
    expect(harness.brokers.dialled.length).toBeLessThan(REQUESTS_MAX);
  });

  it.each([
    ['without the partition', () => written({}, { responses: [] })],
    ['for another partition', () => written({ index: 5 })],
    ['with trailing bytes', () => new Uint8Array([0, 0, 0, 6, 0, 0, 0, 1, 9, 9])],
    ['by disconnecting', () => 'hang up' as const],
    ['never', () => 'silence' as const],
  ])('that responds %s settles the record in time', async (_what, result) => {
    const outcome = await send(result);
    expect(['TIMED_OUT', 'PROTOCOL_VIOLATION', 'DISCONNECTED', 'UNKNOWN_SERVER_ERROR']).toContain(outcome);
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it.each([-1n, -(2n ** 63n), OFFSET_MAX])(
    'that returns the offset %s does not break the client',
    async (baseOffset) => {
      expect(await send(() => written({ baseOffset, logAppendTimeMs: baseOffset }))).not.toBe('hangs');
    },
  );

  it('that throttles for years does not block the next record indefinitely', async () => {
    await send(() => written({}, { throttleTimeMs: 2 ** 31 - 1 }));
    expect(await harness.outcome(producer.send(RECORD), 15_000)).toBe('TIMED_OUT'); // The record's own deadline still applies.
    await harness.run(60_000);
    expect(await harness.outcome(producer.send(RECORD), 5_000)).toMatchObject({ offset: 7 });
  });

  it.each([
    ['a negative producer id', identity(-5n)],
    ['a negative epoch', identity(4n, -3)],
    ['a producer id of 2^63 - 1', identity(OFFSET_MAX)],
    ['COORDINATOR_LOAD_IN_PROGRESS indefinitely', identity(-1n, -1, 'COORDINATOR_LOAD_IN_PROGRESS')],
    ['CLUSTER_AUTHORIZATION_FAILED', identity(-1n, -1, 'CLUSTER_AUTHORIZATION_FAILED')],
    ['UNKNOWN_SERVER_ERROR', identity(-1n, -1, 'UNKNOWN_SERVER_ERROR')],
  ])('that returns %s settles the record in time', async (_what, id) => {
    expect(await send(() => written(), {}, id)).not.toBe('hangs');
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('whose metadata names a nonexistent leader settles the record in time', async () => {
    harness = new HostileHarness();
    harness.brokers.topics = [{ name: 't', topicId: TOPIC_ID, leaders: [{ leader: 77, epoch: 1 }] }];
    harness.broker().on(InitProducerId, () => identity(4n));
    await harness.client.connect();
    producer = new Producer(harness.client.cluster, { deliveryTimeoutMs: 10_000 });
    expect(await harness.outcome(producer.send(RECORD), 30_000)).not.toBe('hangs');
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });
});
