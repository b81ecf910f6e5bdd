import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { HANDLERS } from '@trunkline/broker';
import {
  ApiVersions,
  DeleteTopics,
  DescribeCluster,
  DescribeTopicPartitions,
  type DescribeTopicPartitionsRequest,
  EXTENSION_APIS,
  Metadata,
  advertisedVersions,
  errorName,
} from '@trunkline/kafka-protocol';
import { type TestBroker, startTestBroker } from '@trunkline/test-support';
import { NO_ID, UNKNOWN_ID, codes, create, idOf, metadataOf, topic, versionsOf } from './admin-fixture.js';

const NOT_REQUESTED = -2147483648;
const TOPIC_OPERATIONS = 3576;
const CLUSTER_OPERATIONS = 8096;

let broker: TestBroker;
beforeAll(async () => {
  broker = await startTestBroker({ config: { 'num.partitions': '2', 'broker.rack': 'north' } });
  await create(broker, [topic('a', { numPartitions: 3 }), topic('b')]);
});
afterAll(() => broker.stop());

describe('Metadata', () => {
  it.each(versionsOf(Metadata))('v%i returns brokers, topics and leaders', async (version) => {
    const response = await broker.send(Metadata, version, { topics: [{ name: 'a' }] });
    const [listener] = broker.broker.addresses;
    expect(response.brokers).toEqual([
      { nodeId: 1, host: '127.0.0.1', port: listener?.advertised.port, rack: version === 0 ? null : 'north' },
    ]);
    expect(response.controllerId).toBe(version === 0 ? -1 : 1);
    expect(response.clusterId).toBe(version < 2 ? null : broker.broker.components.metadata.image.clusterId);
    const [first] = response.topics;
    expect(first).toMatchObject({
      errorCode: 0,
      name: 'a',
      isInternal: false,
      topicAuthorizedOperations: NOT_REQUESTED,
    });
    expect(first?.topicId).toBe(version < 10 ? NO_ID : await idOf(broker, 'a'));
    expect(first?.partitions).toEqual(
      [0, 1, 2].map((partitionIndex) => ({
        errorCode: 0,
        partitionIndex,
        leaderId: 1,
        leaderEpoch: version < 7 ? -1 : 0,
        replicaNodes: [1],
        isrNodes: [1],
        offlineReplicas: [],
      })),
    );
  });

  it('returns all topics for null, and in v0 for an empty list', async () => {
    const names = async (version: number, topics: readonly [] | null): Promise<readonly string[]> =>
      (await broker.send(Metadata, version, { topics })).topics.map(({ name }) => name ?? '').toSorted();
    expect(await names(0, [])).toEqual(['a', 'b']);
    expect(await names(1, [])).toEqual([]);
    expect(await names(1, null)).toEqual(['a', 'b']);
    expect(await names(13, null)).toEqual(['a', 'b']);
  });

  it.each([0, 3])('v%i reports a topic that it auto-creates as unknown, and returns it next time', async (version) => {
    const request = { topics: [{ name: `new-${version}` }, { name: 'a' }] };
    const lookUp = async () => codes((await broker.send(Metadata, version, request)).topics);
    expect(await lookUp()).toEqual([`new-${version} UNKNOWN_TOPIC_OR_PARTITION`, 'a NONE']);
    expect(await lookUp()).toEqual([`new-${version} NONE`, 'a NONE']);
  });

  it('reports an auto-created topic as unknown once on a connection that has deleted topics', async () => {
    const client = broker.connect();
    const lookUp = async () => codes((await client.send(Metadata, 6, { topics: [{ name: 'deleted' }] })).topics);
    expect(await lookUp()).toEqual(['deleted NONE']);
    await client.send(DeleteTopics, 1, { topicNames: ['deleted'], timeoutMs: 5_000 });
    expect([await lookUp(), await lookUp()]).toEqual([['deleted UNKNOWN_TOPIC_OR_PARTITION'], ['deleted NONE']]);
  });

  it.each([4, 9, 13])('v%i returns an auto-created topic, ready for use, in the first response', async (version) => {
    const name = `new-${version}`;
    const { topics } = await broker.send(Metadata, version, { topics: [{ name }, { name }] });
    expect(topics.map((one) => [one.name, one.errorCode, one.partitions.length])).toEqual([[name, 0, 2]]);
    expect(broker.broker.components.replicas.partition(name, 1)?.log.endOffset).toBe(0);
  });

  it('does not auto-create a topic when the request or the broker forbids it', async () => {
    const { topics } = await metadataOf(broker, ['forbidden']);
    expect(codes(topics)).toEqual(['forbidden UNKNOWN_TOPIC_OR_PARTITION']);
    const noAutoCreate = await startTestBroker({ config: { 'auto.create.topics.enable': 'false' } });
    const response = await noAutoCreate.send(Metadata, 13, {
      topics: [{ name: 'forbidden' }],
      allowAutoTopicCreation: true,
    });
    expect(codes(response.topics)).toEqual(['forbidden UNKNOWN_TOPIC_OR_PARTITION']);
    await noAutoCreate.stop();
  });

  it('returns one result per topic, known or not, in request order', async () => {
    await create(broker, [topic('with.dot')]);
    const { topics } = await broker.send(Metadata, 13, {
      topics: [
        'no good',
        'b',
        '',
        'with_dot',
        'x'.repeat(250),
        '__cluster_metadata',
        '__transaction_state',
        'fresh',
      ].map((name) => ({ name })),
    });
    expect(codes(topics)).toEqual([
      'no good INVALID_TOPIC_EXCEPTION',
      'b NONE',
      ' INVALID_TOPIC_EXCEPTION',
      'with_dot INVALID_TOPIC_EXCEPTION',
      `${'x'.repeat(250)} INVALID_TOPIC_EXCEPTION`,
      '__cluster_metadata UNKNOWN_TOPIC_OR_PARTITION',
      '__transaction_state UNKNOWN_TOPIC_OR_PARTITION',
      'fresh NONE',
    ]);
  });

  it('creates the offsets topic with the settings that groups need', async () => {
    const { topics } = await broker.send(Metadata, 13, { topics: [{ name: '__consumer_offsets' }] });
    expect(topics[0]).toMatchObject({ errorCode: 0, isInternal: true });
    expect(topics[0]?.partitions).toHaveLength(50);
  });

  it('looks up topics by id from v12', async () => {
    const id = await idOf(broker, 'b');
    const { topics } = await broker.send(Metadata, 12, {
      topics: [
        { name: null, topicId: id },
        { name: null, topicId: UNKNOWN_ID },
        { name: null, topicId: NO_ID },
      ],
    });
    expect(topics.map((one) => [one.name, one.topicId, errorName(one.errorCode)])).toEqual([
      ['b', id, 'NONE'],
      [null, UNKNOWN_ID, 'UNKNOWN_TOPIC_ID'],
      [null, NO_ID, 'INVALID_REQUEST'],
    ]);
    for (const version of [10, 11]) {
      const rejected = await broker.send(Metadata, version, { topics: [{ name: null, topicId: id }] });
      expect(rejected.topics[0]?.errorCode).toBe(42);
    }
  });

  it('returns the authorized operations on request', async () => {
    const request = { topics: [{ name: 'b' }], includeTopicAuthorizedOperations: true };
    const ten = await broker.send(Metadata, 10, { ...request, includeClusterAuthorizedOperations: true });
    expect([ten.topics[0]?.topicAuthorizedOperations, ten.clusterAuthorizedOperations]).toEqual([
      TOPIC_OPERATIONS,
      CLUSTER_OPERATIONS,
    ]);
    const eleven = await broker.send(Metadata, 11, request);
    expect(eleven.clusterAuthorizedOperations).toBe(NOT_REQUESTED);
  });
});

describe('DescribeCluster', () => {
  it.each(versionsOf(DescribeCluster))('v%i describes the cluster', async (version) => {
    const response = await broker.send(DescribeCluster, version, { includeClusterAuthorizedOperations: version > 0 });
    expect(response).toMatchObject({ errorCode: 0, controllerId: 1, endpointType: 1 });
    expect(response.clusterId).toBe(broker.broker.components.metadata.image.clusterId);
    expect(response.brokers.map(({ brokerId, host, rack, isFenced }) => [brokerId, host, rack, isFenced])).toEqual([
      [1, '127.0.0.1', 'north', false],
    ]);
    expect(response.clusterAuthorizedOperations).toBe(version > 0 ? CLUSTER_OPERATIONS : NOT_REQUESTED);
  });

  it.each([
    [2, 'MISMATCHED_ENDPOINT_TYPE'],
    [3, 'UNSUPPORTED_ENDPOINT_TYPE'],
    [0, 'UNSUPPORTED_ENDPOINT_TYPE'],
  ])('rejects endpoint type %i with %s', async (endpointType, code) => {
    const response = await broker.send(DescribeCluster, 1, { includeClusterAuthorizedOperations: false, endpointType });
    expect([errorName(response.errorCode), response.brokers]).toEqual([code, []]);
  });
});

describe('DescribeTopicPartitions', () => {
  beforeAll(() =>
    create(
      broker,
      ['q1', 'q2', 'q3'].map((name) => topic(name, { numPartitions: 3 })),
    ),
  );

  type PageOptions = Partial<DescribeTopicPartitionsRequest>;
  const page = async (names: readonly string[], options: PageOptions = {}): Promise<readonly string[]> => {
    const response = await broker.send(DescribeTopicPartitions, 0, {
      topics: names.map((name) => ({ name })),
      ...options,
    });
    const { nextCursor } = response;
    return [
      ...response.topics.map(
        ({ name, errorCode, partitions }) =>
          `${name} ${errorName(errorCode)} ${partitions.map((one) => one.partitionIndex).join()}`,
      ),
      nextCursor === null ? 'end' : `next ${nextCursor.topicName}-${nextCursor.partitionIndex}`,
    ];
  };

  it('returns every field of a partition', async () => {
    const { topics } = await broker.send(DescribeTopicPartitions, 0, { topics: [{ name: 'b' }] });
    const partition = {
      errorCode: 0,
      partitionIndex: 0,
      leaderId: 1,
      leaderEpoch: 0,
      replicaNodes: [1],
      isrNodes: [1],
    };
    expect(topics).toEqual([
      {
        errorCode: 0,
        name: 'b',
        topicId: await idOf(broker, 'b'),
        isInternal: false,
        partitions: [{ ...partition, eligibleLeaderReplicas: [], lastKnownElr: [], offlineReplicas: [] }],
        topicAuthorizedOperations: TOPIC_OPERATIONS,
      },
    ]);
  });

  it('pages through the topics in name order, listing each once', async () => {
    const names = ['q3', 'q1', 'q2', 'q1', 'nope'];
    expect(await page(names, { responsePartitionLimit: 4 })).toEqual([
      'nope UNKNOWN_TOPIC_OR_PARTITION ',
      'q1 NONE 0,1,2',
      'q2 NONE 0',
      'next q2-1',
    ]);
    const cursor = { topicName: 'q2', partitionIndex: 1 };
    expect(await page(names, { responsePartitionLimit: 4, cursor })).toEqual([
      'q2 NONE 1,2',
      'q3 NONE 0,1',
      'next q3-2',
    ]);
    expect(await page(names, { cursor: { topicName: 'q3', partitionIndex: 2 } })).toEqual(['q3 NONE 2', 'end']);
    expect(await page(['q1', 'q2'], { responsePartitionLimit: 3 })).toEqual(['q1 NONE 0,1,2', 'next q2-0']);
    expect(await page(['q1'], { responsePartitionLimit: 3 })).toEqual(['q1 NONE 0,1,2', 'end']);
    expect(await page(['q1'], { responsePartitionLimit: 0 })).toEqual(['q1 NONE 0', 'next q1-1']);
  });

  it('returns all topics from the cursor onwards when none is named', async () => {
    const cursor = { topicName: 'q10', partitionIndex: 0 };
    expect(await page([], { responsePartitionLimit: 4, cursor })).toEqual(['q2 NONE 0,1,2', 'q3 NONE 0', 'next q3-1']);
  });

  it('rejects an invalid cursor', async () => {
    expect(await page(['q1'], { cursor: { topicName: 'q1', partitionIndex: -1 } })).toEqual([
      'q1 INVALID_REQUEST ',
      'end',
    ]);
    expect(await page(['q1'], { cursor: { topicName: 'q2', partitionIndex: 0 } })).toEqual([
      'q1 INVALID_REQUEST ',
      'end',
    ]);
    expect(await page(['q1', 'q2'], { cursor: { topicName: 'q1', partitionIndex: 7 } })).toEqual([
      'q1 NONE ',
      'q2 NONE 0,1,2',
      'end',
    ]);
  });

  it('returns no more partitions than max.request.partition.size.limit', async () => {
    const small = await startTestBroker({ config: { 'max.request.partition.size.limit': '2' } });
    await create(small, [topic('w', { numPartitions: 5 })]);
    const { topics, nextCursor } = await small.send(DescribeTopicPartitions, 0, {
      topics: [{ name: 'w' }],
      responsePartitionLimit: 2000,
    });
    expect([topics[0]?.partitions.length, nextCursor?.partitionIndex]).toEqual([2, 2]);
    await small.stop();
  });
});

describe('ApiVersions', () => {
  const named = { clientSoftwareName: 'some-client', clientSoftwareVersion: '1.2.3' };

  it.each(versionsOf(ApiVersions))('v%i returns the supported APIs and the finalized features', async (version) => {
    const response = await broker.send(ApiVersions, version, named);
    expect(response.errorCode).toBe(0);
    const ranges = new Map(
      response.apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, [minVersion, maxVersion]]),
    );
    expect([ranges.get(0), ranges.get(1), ranges.get(3), ranges.get(11), ranges.get(18), ranges.get(22)]).toEqual([
      [0, 13],
      [4, 18],
      [0, 13],
      [0, 9],
      [0, 4],
      [0, 5],
    ]);
    expect(response.apiKeys.map(({ apiKey }) => apiKey)).toEqual(
      [...ranges.keys()].toSorted((left, right) => left - right),
    );
    const levels = [
      { name: 'metadata.version', maxVersionLevel: 30, minVersionLevel: 30 },
      { name: 'eligible.leader.replicas.version', maxVersionLevel: 1, minVersionLevel: 1 },
      { name: 'transaction.version', maxVersionLevel: 2, minVersionLevel: 2 },
      { name: 'group.version', maxVersionLevel: 1, minVersionLevel: 1 },
      { name: 'share.version', maxVersionLevel: 1, minVersionLevel: 1 },
    ];
    expect(response.finalizedFeatures).toEqual(version < 3 ? [] : levels);
    expect(response.finalizedFeaturesEpoch >= 0n).toBe(version >= 3);
  });

  it('advertises and serves the same version range of each API as Apache Kafka', async () => {
    const { apiKeys } = await broker.send(ApiVersions, 4, named);
    const forClients = HANDLERS.filter(({ api, between }) => between !== 'nodes' && !EXTENSION_APIS.includes(api));
    const apis = new Map(forClients.map(({ api }) => [api.key, api]));
    expect(apiKeys).toHaveLength(apis.size);
    for (const { apiKey, minVersion, maxVersion } of apiKeys) {
      expect([apiKey, [minVersion, maxVersion]]).toEqual([apiKey, advertisedVersions(apis.get(apiKey)!)]);
    }
  });

  it.each([
    ['a b', '1'],
    ['', ''],
    ['-a', '1'],
    ['a', '1.'],
    ['a', 'x'.repeat(20_000)],
  ])('rejects the client software name and version %j %j', async (clientSoftwareName, clientSoftwareVersion) => {
    const response = await broker.send(ApiVersions, 3, { clientSoftwareName, clientSoftwareVersion });
    expect([errorName(response.errorCode), response.apiKeys]).toEqual(['INVALID_REQUEST', []]);
  });
});
