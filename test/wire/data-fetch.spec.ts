import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Uuid } from '@trunkline/kernel';
import { HANDLERS, NO_RESPONSE, type RequestContext } from '@trunkline/broker';
import { Fetch, Produce, errorName } from '@trunkline/kafka-protocol';
import { type TestBroker, until } from '@trunkline/test-support';
import {
  type FetchOptions,
  type TestTopic,
  batchOf,
  createTopic,
  deleteTopic,
  fetch,
  fetchRequest,
  produce,
  produceRequest,
  startDataBroker,
  valuesIn,
} from './data-fixture.js';

const UNKNOWN_ID = 'BBBBBBBBBBBBBBBBBBBBBA' as Uuid;
let broker: TestBroker;
beforeAll(async () => {
  broker = await startDataBroker({ config: { 'fetch.max.bytes': '5000', flush: 'os' } });
});
afterAll(() => broker.stop());

let topics = 0;
const topicOf = (configs: Record<string, string> = {}, partitions = 1) =>
  createTopic(broker, `fetch-${topics++}`, configs, partitions);

describe('fetch', () => {
  it.each([4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18])('v%i reads the produced records', async (version) => {
    const topic = await topicOf();
    await produce(broker, topic, batchOf(['a', 'b']));
    const response = await fetch(broker, topic, { version });
    expect(response).toMatchObject({ error: 'NONE', values: ['a', 'b'], highWatermark: 2n, lastStableOffset: 2n });
    expect(response).toMatchObject({ logStartOffset: version >= 5 ? 0n : -1n, preferredReadReplica: -1 });
    expect(response.abortedTransactions).toBeNull();
    const committed = await fetch(broker, topic, { version, isolationLevel: 1 });
    expect(committed).toMatchObject({ values: ['a', 'b'], abortedTransactions: [] });
  });

  it('returns empty, non-null records for a partition without data', async () => {
    const { records } = await fetch(broker, await topicOf());
    expect(records).not.toBeNull();
    expect(records!.byteLength).toBe(0);
  });

  it('returns whole batches, starting with the one that contains the offset', async () => {
    const topic = await topicOf();
    await produce(broker, topic, batchOf(['a', 'b', 'c']));
    await produce(broker, topic, batchOf(['d']));
    expect((await fetch(broker, topic, { offset: 2 })).values).toEqual(['a', 'b', 'c', 'd']);
    expect((await fetch(broker, topic, { offset: 3 })).values).toEqual(['d']);
    expect(await fetch(broker, topic, { offset: 4 })).toMatchObject({ error: 'NONE', values: [] });
  });

  it('rejects offsets outside the log', async () => {
    const topic = await topicOf();
    for (const offset of [1, -1, 2n ** 62n, -(2n ** 62n)]) {
      const result = await fetch(broker, topic, { offset });
      expect(result).toMatchObject({ error: 'OFFSET_OUT_OF_RANGE', highWatermark: -1n, lastStableOffset: -1n });
    }
  });

  it('rejects an unknown topic, topic id or partition', async () => {
    const topic = await topicOf();
    const nowhere = { name: 'nowhere', id: UNKNOWN_ID };
    expect((await fetch(broker, nowhere)).error).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect((await fetch(broker, nowhere, { version: 13 })).error).toBe('UNKNOWN_TOPIC_ID');
    for (const version of [12, 13]) {
      expect((await fetch(broker, topic, { version, partition: 4 })).error).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    }
  });

  it('fences clients with a stale or an unknown leader epoch', async () => {
    const topic = await topicOf();
    expect((await fetch(broker, topic, { currentLeaderEpoch: 0 })).error).toBe('NONE');
    expect((await fetch(broker, topic, { currentLeaderEpoch: 1 })).error).toBe('UNKNOWN_LEADER_EPOCH');
  });

  it('returns the diverging epoch to a client whose log has diverged', async () => {
    const topic = await topicOf();
    await produce(broker, topic, batchOf(['a', 'b']));
    const same = await fetch(broker, topic, { offset: 2, lastFetchedEpoch: 0 });
    expect(same).toMatchObject({ error: 'NONE', divergingEpoch: { epoch: -1, endOffset: -1n } });
    const ahead = await fetch(broker, topic, { offset: 3, lastFetchedEpoch: 0 });
    expect(ahead).toMatchObject({ error: 'NONE', values: [], divergingEpoch: { epoch: 0, endOffset: 2n } });
    expect((await fetch(broker, topic, { lastFetchedEpoch: 5 })).error).toBe('OFFSET_OUT_OF_RANGE');
  });

  it('rejects a fetch from a client that claims to be a replica', async () => {
    const topic = await topicOf();
    const old = await broker.send(Fetch, 12, { ...fetchRequest([topic]), replicaId: 2 });
    expect(errorName(old.responses[0]!.partitions[0]!.errorCode)).toBe('NOT_LEADER_OR_FOLLOWER');
    const body = { ...fetchRequest([topic], { version: 17 }), replicaState: { replicaId: 2, replicaEpoch: 1n } };
    const { responses, nodeEndpoints } = await broker.send(Fetch, 17, body);
    expect(responses[0]!.partitions[0]).toMatchObject({ errorCode: 6, currentLeader: { leaderId: 1, leaderEpoch: 0 } });
    expect(nodeEndpoints).toMatchObject([{ nodeId: 1 }]);
  });

  it('rejects an unknown isolation level', async () => {
    const result = await broker.send(Fetch, 12, fetchRequest([await topicOf()], { isolationLevel: 3 }));
    expect(errorName(result.errorCode)).toBe('INVALID_REQUEST');
  });
});

describe('fetch size limits', () => {
  const large = (value: string) => batchOf([value.repeat(1000)]);
  const lengths = async (requested: readonly TestTopic[], options: FetchOptions = {}) => {
    const { responses } = await broker.send(Fetch, 12, fetchRequest(requested, options));
    return responses.map(({ partitions }) => valuesIn(partitions[0]!.records).length);
  };

  it('apply to everything except the first batch of the first partition that has data', async () => {
    const [empty, first, second] = [await topicOf(), await topicOf(), await topicOf()];
    for (const value of ['a', 'b', 'c']) {
      await produce(broker, first, large(value));
      await produce(broker, second, large(value));
    }
    const all = [empty, first, second];
    expect(await lengths(all, { maxBytes: 1 })).toEqual([0, 1, 0]);
    expect(await lengths(all, { partitionMaxBytes: 1 })).toEqual([0, 1, 0]);
    expect(await lengths(all, { partitionMaxBytes: 1200 })).toEqual([0, 1, 1]);
    expect(await lengths(all, { maxBytes: 3500 })).toEqual([0, 3, 0]);
    expect(await lengths([second, first], { maxBytes: 2300, partitionMaxBytes: 1200 })).toEqual([1, 1]);
    expect(await lengths(all, { maxBytes: -7 })).toEqual([0, 1, 0]);
  });

  it('include the broker’s fetch.max.bytes, whatever the client allows', async () => {
    const topic = await topicOf();
    for (let times = 0; times < 6; times++) await produce(broker, topic, large('x'));
    expect(await lengths([topic])).toEqual([4]);
  });
});

describe('a long-poll fetch', () => {
  it('completes when an append provides enough bytes', async () => {
    const topic = await topicOf();
    const reader = broker.connect();
    const pending = fetch(reader, topic, { maxWaitMs: 60_000 });
    await until('the fetch is waiting', () => broker.broker.components.delayed.waiting === 1);
    await produce(broker, topic, batchOf(['news']));
    expect(await pending).toMatchObject({ values: ['news'], highWatermark: 1n });
    expect(broker.broker.components.delayed.waiting).toBe(0);
    reader.close();
  });

  it('counts the bytes of all its partitions towards minBytes', async () => {
    const [first, second] = [await topicOf(), await topicOf()];
    const size = batchOf(['x']).byteLength;
    const reader = broker.connect();
    let responded = false;
    const options = { maxWaitMs: 60_000, minBytes: size * 3 };
    const pending = reader.send(Fetch, 12, fetchRequest([first, second], options)).finally(() => (responded = true));
    await until('the fetch is waiting', () => broker.broker.components.delayed.waiting === 1);
    await produce(broker, first, batchOf(['x']));
    await produce(broker, second, batchOf(['y']));
    await new Promise((resolve) => setImmediate(resolve));
    expect(responded).toBe(false);
    await produce(broker, second, batchOf(['z']));
    const { responses } = await pending;
    expect(responses.map(({ partitions }) => valuesIn(partitions[0]!.records))).toEqual([['x'], ['y', 'z']]);
    reader.close();
  });

  it('returns the available records when maxWaitMs expires', async () => {
    const topic = await topicOf();
    await produce(broker, topic, batchOf(['little']));
    expect((await fetch(broker, topic, { maxWaitMs: 30, minBytes: 10_000 })).values).toEqual(['little']);
    expect((await fetch(broker, topic, { maxWaitMs: 30, offset: 1 })).values).toEqual([]);
  });

  it('completes immediately without partitions, with minBytes 0 or with a negative maxWaitMs', async () => {
    const topic = await topicOf();
    expect((await broker.send(Fetch, 12, fetchRequest([], { maxWaitMs: 60_000 }))).responses).toEqual([]);
    expect((await fetch(broker, topic, { maxWaitMs: 60_000, minBytes: 0 })).values).toEqual([]);
    expect((await fetch(broker, topic, { maxWaitMs: -1 })).values).toEqual([]);
  });

  it('completes immediately for all partitions when one has an error', async () => {
    const [topic, nowhere] = [await topicOf(), { name: 'nowhere', id: UNKNOWN_ID }];
    const { responses } = await broker.send(Fetch, 12, fetchRequest([topic, nowhere], { maxWaitMs: 60_000 }));
    expect(responses.map(({ partitions }) => errorName(partitions[0]!.errorCode))).toEqual([
      'NONE',
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
  });

  it.each([12, 13])('v%i completes when its topic is deleted', async (version) => {
    const topic = await topicOf();
    const reader = broker.connect();
    const pending = fetch(reader, topic, { version, maxWaitMs: 60_000 });
    await until('the fetch is waiting', () => broker.broker.components.delayed.waiting === 1);
    await deleteTopic(broker, topic);
    expect((await pending).error).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    reader.close();
  });

  it('is discarded when its connection closes', async () => {
    const reader = broker.connect();
    const pending = fetch(reader, await topicOf(), { maxWaitMs: 60_000 }).catch(() => 'ended');
    await until('the fetch is waiting', () => broker.broker.components.delayed.waiting === 1);
    reader.close();
    expect(await pending).toBe('ended');
    await until('no fetch is waiting', () => broker.broker.components.delayed.waiting === 0);
  });

  it('delays later responses on its own connection only', async () => {
    const topic = await topicOf();
    const reader = broker.connect();
    const order: string[] = [];
    const parked = fetch(reader, topic, { maxWaitMs: 60_000 }).then(() => order.push('fetch'));
    const later = produce(reader, await topicOf(), batchOf(['x'])).then(() => order.push('produce'));
    await until('the fetch is waiting', () => broker.broker.components.delayed.waiting === 1);
    await produce(broker, topic, batchOf(['news']));
    await Promise.all([parked, later]);
    expect(order).toEqual(['fetch', 'produce']);
    reader.close();
  });

  it('completes before the broker stops', async () => {
    const stopping = await startDataBroker();
    const topic = await createTopic(stopping, 'last');
    const reader = stopping.connect();
    const pending = fetch(reader, topic, { maxWaitMs: 60_000 });
    await until('the fetch is waiting', () => stopping.broker.components.delayed.waiting === 1);
    const stopped = stopping.stop();
    expect(await pending).toMatchObject({ error: 'NONE', values: [] });
    await stopped;
  });
});

describe('the produce-to-fetch path with flush=os', () => {
  const context = (connectionId: number): RequestContext => ({
    apiVersion: 12,
    correlationId: 1,
    clientId: 'test',
    clientHost: '/127.0.0.1',
    listenerName: 'PLAINTEXT',
    connectionId,
    closed: new AbortController().signal,
  });
  const handle = (key: number, request: unknown, version: number, connectionId: number): unknown => {
    const handler = HANDLERS.find(({ api }) => api.key === key);
    return handler!.handle(request, broker.broker.components, { ...context(connectionId), apiVersion: version });
  };

  it.each([1, 200])(
    'responds to the producer and %i consumers within the event-loop tick of the append',
    async (readers) => {
      const topic = await topicOf();
      const requested = { ...fetchRequest([topic], { maxWaitMs: 60_000 }), sessionId: 0, sessionEpoch: -1 };
      const options = { ...requested.topics[0]!.partitions[0]!, currentLeaderEpoch: -1, lastFetchedEpoch: -1 };
      const fetchBody = {
        ...requested,
        replicaId: -1,
        topics: [{ topic: topic.name, topicId: 'AAAAAAAAAAAAAAAAAAAAAA', partitions: [options] }],
      };
      const parked = Array.from({ length: readers }, (_each, at) => handle(Fetch.key, fetchBody, 12, 1000 + at));
      expect(broker.broker.components.delayed.waiting).toBe(readers);
      let responded = 0;
      for (const each of parked) void Promise.resolve(each).then(() => (responded += 1));
      const produceBody = produceRequest(topic, batchOf(['now']));
      const topicData = produceBody.topicData.map((each) => ({ ...each, topicId: 'AAAAAAAAAAAAAAAAAAAAAA' }));
      await new Promise((resolve) => setImmediate(resolve));
      const ack = handle(Produce.key, { ...produceBody, topicData }, 9, 1);
      expect(ack).not.toBe(NO_RESPONSE);
      void Promise.resolve(ack).then(() => (responded += 1));
      let tickEnded = false;
      setImmediate(() => (tickEnded = true));
      while (responded < readers + 1 && !tickEnded) await Promise.resolve();
      expect([tickEnded, responded]).toEqual([false, readers + 1]);
    },
  );
});

describe('a fetch of records that are no longer in memory', () => {
  it('reads them from disk', async () => {
    const topic = await topicOf();
    const values = Array.from({ length: 20 }, (_each, at) => `value ${at}`);
    for (const value of values) await produce(broker, topic, batchOf([value]));
    await broker.restart();
    expect((await fetch(broker, topic)).values).toEqual(values);
    const [empty, reader] = [await topicOf(), broker.connect()];
    const both = await reader.send(Fetch, 12, fetchRequest([empty, topic], { maxWaitMs: 60_000 }));
    expect(both.responses.map(({ partitions }) => valuesIn(partitions[0]!.records).length)).toEqual([0, 20]);
    reader.close();
  });
});
