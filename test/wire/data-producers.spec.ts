import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { DescribeProducers, InitProducerId, errorName } from '@trunkline/kafka-protocol';
import type { TestBroker } from '@trunkline/test-support';
import { batchOf, createTopic, produce, startDataBroker } from './data-fixture.js';

let broker: TestBroker;
beforeAll(async () => {
  broker = await startDataBroker();
});
afterAll(() => broker.stop());

const init = async (version: number, more: object = {}) => {
  const body = { transactionalId: null, transactionTimeoutMs: 1000, ...more };
  const { errorCode, producerId, producerEpoch } = await broker.send(InitProducerId, version, body);
  return { error: errorName(errorCode), producerId, producerEpoch };
};

describe('init-producer-id', () => {
  it.each([0, 1, 2, 3, 4, 5])('v%i gives each producer its own id', async (version) => {
    const [first, second] = [await init(version), await init(version)];
    expect(first).toMatchObject({ error: 'NONE', producerEpoch: 0 });
    expect(second.producerId).not.toBe(first.producerId);
  });

  it('gives a new id to a producer that already has one', async () => {
    const { producerId } = await init(5);
    const again = await init(5, { producerId, producerEpoch: 0 });
    expect(again).toMatchObject({ error: 'NONE', producerEpoch: 0 });
    expect(again.producerId).not.toBe(producerId);
  });

  it('never issues an id twice, across many blocks, concurrent requests and a restart', async () => {
    const seen = new Set<bigint>();
    const many = async (): Promise<void> => {
      const issued = await Promise.all(Array.from({ length: 1500 }, () => broker.broker.components.producerIds.next()));
      for (const id of issued) seen.add(id);
    };
    await many();
    await broker.restart();
    await many();
    expect(seen.size).toBe(3000);
  });

  it('rejects a producer id without an epoch, and an epoch without an id', async () => {
    const rejected = { error: 'INVALID_REQUEST', producerId: -1n, producerEpoch: -1 };
    expect(await init(3, { producerId: 7n })).toEqual(rejected);
    expect(await init(3, { producerEpoch: 7 })).toEqual(rejected);
  });

  it('validates a transactional request before it looks for the coordinator', async () => {
    const error = async (more: object) => (await init(4, more)).error;
    expect(await error({ transactionalId: '' })).toBe('INVALID_REQUEST');
    expect(await error({ transactionalId: 'tx', transactionTimeoutMs: 0 })).toBe('INVALID_TRANSACTION_TIMEOUT');
    expect(await error({ transactionalId: 'tx', transactionTimeoutMs: 900_001 })).toBe('INVALID_TRANSACTION_TIMEOUT');
    expect(await error({ transactionalId: 'tx' })).toBe('NOT_COORDINATOR');
  });
});

describe('describe-producers', () => {
  it('returns the producer state of a partition', async () => {
    const topic = await createTopic(broker, 'remembered');
    await produce(broker, topic, batchOf(['a', 'b'], { producerId: 9n, producerEpoch: 2, baseSequence: 5 }));
    const body = { topics: [{ name: topic.name, partitionIndexes: [0, 4] }] };
    const { topics } = await broker.send(DescribeProducers, 0, body);
    const [known, unknown] = topics[0]!.partitions;
    expect(known).toMatchObject({ partitionIndex: 0, errorCode: 0, errorMessage: null });
    expect(known!.activeProducers).toEqual([
      {
        producerId: 9n,
        producerEpoch: 2,
        lastSequence: 6,
        lastTimestamp: 1000n,
        coordinatorEpoch: -1,
        currentTxnStartOffset: -1n,
      },
    ]);
    expect(errorName(unknown!.errorCode)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(unknown).toMatchObject({ partitionIndex: 4, activeProducers: [] });
  });
});
