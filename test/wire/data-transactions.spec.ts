import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { ApiError } from '@trunkline/kernel';
import { DescribeProducers, errorName, ListOffsets, WriteTxnMarkers } from '@trunkline/kafka-protocol';
import { type TestBroker, until } from '@trunkline/test-support';
import { batchOf, createTopic, fetch, produce, type Sender, startDataBroker, type TestTopic } from './data-fixture.js';

let broker: TestBroker;
let topics = 0;
beforeAll(async () => void (broker = await startDataBroker({ config: { flush: 'os' } })));
afterAll(() => broker.stop());
afterEach(() => void jest.restoreAllMocks());

const newTopic = () => createTopic(broker, `transactions-${topics++}`);

/** Stands in for the coordinator, so that a test decides when and how each verification ends. */
function coordinator(respond: 'at once' | 'on demand' = 'at once') {
  const waiting: { resolve(): void; reject(reason: Error): void }[] = [];
  const verify = jest
    .spyOn(broker.broker.components.transactionVerifier, 'verify')
    .mockImplementation(() =>
      respond === 'at once' ? Promise.resolve() : new Promise((resolve, reject) => waiting.push({ resolve, reject })),
    );
  const request = (index: number) => until('the coordinator is asked', () => waiting[index]);
  return { verify, request };
}

function write(topic: TestTopic, sequence: number, { id = 5n, epoch = 0, version = 11, via = broker as Sender } = {}) {
  const options = { producerId: id, producerEpoch: epoch, baseSequence: sequence, isTransactional: true };
  return produce(via, topic, batchOf([`${id}:${sequence}`], options), { transactionalId: 'tx', version });
}

async function end(topic: TestTopic, commit: boolean, { id = 5n, epoch = 0, coordinatorEpoch = 1, tv = 1 } = {}) {
  const marker = { producerId: id, producerEpoch: epoch, coordinatorEpoch, transactionVersion: tv };
  const markers = [{ ...marker, transactionResult: commit, topics: [{ name: topic.name, partitionIndexes: [0] }] }];
  const response = await broker.send(WriteTxnMarkers, 2, { markers });
  return errorName(response.markers[0]!.topics[0]!.partitions[0]!.errorCode);
}

async function latest({ name }: TestTopic, isolationLevel: number, timestamp = -1n) {
  const partitions = [{ partitionIndex: 0, timestamp }];
  const response = await broker.send(ListOffsets, 7, { replicaId: -1, isolationLevel, topics: [{ name, partitions }] });
  return response.topics[0]!.partitions[0]!.offset;
}

describe('a transactional produce', () => {
  it.each([
    [11, true],
    [12, false],
  ])('v%i involves the coordinator once per transaction', async (version, verifyOnly) => {
    const [topic, { verify }] = [await newTopic(), coordinator()];
    for (const sequence of [0, 1]) expect((await write(topic, sequence, { version })).error).toBe('NONE');
    const expected = { transactionalId: 'tx', producerId: 5n, producerEpoch: 0, topic: topic.name, partition: 0 };
    expect(verify.mock.calls).toEqual([[{ ...expected, verifyOnly }]]);
    await end(topic, true);
    await write(topic, 2, { version });
    expect(verify).toHaveBeenCalledTimes(2);
  });

  it.each([
    ['TRANSACTION_ABORTABLE', 10, 'INVALID_TXN_STATE'],
    ['TRANSACTION_ABORTABLE', 11, 'TRANSACTION_ABORTABLE'],
    ['CONCURRENT_TRANSACTIONS', 11, 'NOT_ENOUGH_REPLICAS'],
    ['CONCURRENT_TRANSACTIONS', 12, 'CONCURRENT_TRANSACTIONS'],
    ['NOT_COORDINATOR', 12, 'NOT_ENOUGH_REPLICAS'],
    ['INVALID_PRODUCER_EPOCH', 7, 'INVALID_PRODUCER_EPOCH'],
  ])('reports %s in v%i as %s, and appends nothing', async (code, version, error) => {
    const topic = await newTopic();
    coordinator().verify.mockRejectedValue(new ApiError(code));
    expect((await write(topic, 0, { version })).error).toBe(error);
    expect(await latest(topic, 0)).toBe(0n);
  });

  it('keeps the order of its connection, whichever verification ends first', async () => {
    const [topic, { request }, via] = [await newTopic(), coordinator('on demand'), broker.connect()];
    const responses = [write(topic, 0, { via }), write(topic, 1, { via }), produce(via, topic, batchOf(['plain']))];
    (await request(1)).resolve();
    expect(await latest(topic, 0)).toBe(0n);
    (await request(0)).resolve();
    expect((await Promise.all(responses)).map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 2n]);
    via.close();
  });

  it('is not appended before an earlier batch whose verification failed', async () => {
    const [topic, { request }, via] = [await newTopic(), coordinator('on demand'), broker.connect()];
    const responses = [write(topic, 4, { via }), write(topic, 5, { via })];
    (await request(0)).reject(new ApiError('COORDINATOR_NOT_AVAILABLE'));
    (await request(1)).resolve();
    const errors = (await Promise.all(responses)).map(({ error }) => error);
    expect(errors).toEqual(['NOT_ENOUGH_REPLICAS', 'NOT_ENOUGH_REPLICAS']);
    const onOtherConnection = write(topic, 5);
    (await request(2)).resolve();
    expect((await onOtherConnection).error).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    via.close();
  });

  it.each([
    [11, 0, 'INVALID_TXN_STATE'],
    [12, 1, 'INVALID_PRODUCER_EPOCH'],
  ])('v%i is rejected if the marker overtakes its verification', async (version, epoch, error) => {
    const [topic, { request }, via] = [await newTopic(), coordinator('on demand'), broker.connect()];
    const response = write(topic, 0, { via, version });
    const verification = await request(0);
    expect(await end(topic, false, { epoch })).toBe('NONE');
    verification.resolve();
    expect((await response).error).toBe(error);
    expect([await latest(topic, 0), await latest(topic, 1)]).toEqual([1n, 1n]);
    via.close();
  });

  it('must be retried if 1,000 other verifications have displaced its own', async () => {
    const [topic, { request }, via] = [await newTopic(), coordinator('on demand'), broker.connect()];
    const response = write(topic, 0, { via });
    const verification = await request(0);
    const gate = broker.broker.components.replicas.mustFind(topic.name, 0).transactions;
    const other = { transactionalId: 'other', producerEpoch: 0, topic: topic.name, partition: 0, verifyOnly: true };
    for (let id = 100n; id < 1_100n; id++) await gate.verify({ verify: async () => {} }, { ...other, producerId: id });
    verification.resolve();
    expect([(await response).error, await latest(topic, 0)]).toEqual(['NOT_ENOUGH_REPLICAS', 0n]);
    const retry = write(topic, 0, { via });
    (await request(1)).resolve();
    expect((await retry).error).toBe('NONE');
    via.close();
  });

  it('v12 starts the next transaction while the previous marker is on its way', async () => {
    const [topic, { request, verify }, via] = [await newTopic(), coordinator('on demand'), broker.connect()];
    const first = write(topic, 0, { via, version: 12 });
    (await request(0)).resolve();
    await first;
    const next = write(topic, 0, { via, version: 12, epoch: 1 });
    const verification = await request(1);
    await end(topic, true, { epoch: 1, tv: 2 });
    verification.resolve();
    expect(await next).toMatchObject({ error: 'NONE', baseOffset: 2n });
    expect(verify).toHaveBeenCalledTimes(2);
    via.close();
  });
});

describe('write-txn-markers', () => {
  it('rejects a late marker, and accepts a repeated one', async () => {
    const [topic] = [await newTopic(), coordinator()];
    await write(topic, 0, { version: 12 });
    expect(await end(topic, true, { epoch: 1, tv: 2 })).toBe('NONE');
    expect(await end(topic, true, { epoch: 1, tv: 2 })).toBe('NONE');
    await write(topic, 0, { version: 12, epoch: 1 });
    expect(await end(topic, true, { epoch: 1, tv: 2 })).toBe('INVALID_PRODUCER_EPOCH');
    expect(await end(topic, true, { epoch: 0 })).toBe('INVALID_PRODUCER_EPOCH');
    expect(await end(topic, true, { epoch: 2, coordinatorEpoch: 0 })).toBe('TRANSACTION_COORDINATOR_FENCED');
    expect(await end(topic, true, { id: -1n })).toBe('INVALID_REQUEST');
    expect(await end({ ...topic, name: 'missing' }, true)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    const described = await broker.send(DescribeProducers, 0, {
      topics: [{ name: topic.name, partitionIndexes: [0] }],
    });
    expect(described.topics[0]!.partitions[0]!.activeProducers).toMatchObject([
      { producerEpoch: 1, coordinatorEpoch: 1, currentTxnStartOffset: 3n },
    ]);
  });
});

describe('read_committed', () => {
  it('ends at the oldest open transaction, and lists the aborted ones', async () => {
    const [topic] = [await newTopic(), coordinator()];
    await produce(broker, topic, batchOf(['plain']));
    await write(topic, 0, { id: 1n });
    await write(topic, 0, { id: 2n });
    await end(topic, false, { id: 2n });
    const early = await fetch(broker, topic, { isolationLevel: 1 });
    expect(early).toMatchObject({ values: ['plain'], lastStableOffset: 1n, highWatermark: 4n });
    expect([await latest(topic, 0), await latest(topic, 1)]).toEqual([4n, 1n]);
    await end(topic, false, { id: 1n });
    expect((await fetch(broker, topic, { isolationLevel: 1 })).abortedTransactions).toEqual([
      { producerId: 1n, firstOffset: 1n },
      { producerId: 2n, firstOffset: 2n },
    ]);
    expect((await fetch(broker, topic)).abortedTransactions).toBeNull();
  });

  it.each([1, 100])('parks a fetch of %i bytes until the last stable offset moves', async (minBytes) => {
    const [topic, reader] = [await newTopic(), broker.connect(), coordinator()];
    const { delayed } = broker.broker.components;
    await write(topic, 0);
    const parked = fetch(reader, topic, { isolationLevel: 1, maxWaitMs: 600_000, minBytes });
    await until('the fetch is parked', () => delayed.waiting === 1);
    await produce(broker, topic, batchOf(['x'.repeat(200)]));
    expect(delayed.waiting).toBe(1);
    await end(topic, true);
    expect(await parked).toMatchObject({ lastStableOffset: 3n, abortedTransactions: [], values: { 0: '5:0' } });
    reader.close();
  });

  it('starts at the log start if the beginning of an open transaction was deleted', async () => {
    const [topic] = [await newTopic(), coordinator()];
    for (const sequence of [0, 1, 2]) await write(topic, sequence);
    await broker.broker.components.replicas.mustFind(topic.name, 0).deleteRecords(2 as never);
    expect(await latest(topic, 1)).toBe(2n);
    await end(topic, false);
    const { abortedTransactions } = await fetch(broker, topic, { isolationLevel: 1, offset: 2 });
    expect(abortedTransactions).toEqual([{ producerId: 5n, firstOffset: 0n }]);
  });
});
