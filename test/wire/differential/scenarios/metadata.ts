import { ZERO_UUID } from '@trunkline/kernel';
import { DescribeCluster, DescribeTopicPartitions, FindCoordinator, Metadata } from '@trunkline/kafka-protocol';
import type { Conversation } from '../conversation.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import {
  NO_TOPIC,
  type Topic,
  waitForCoordinator,
  waitUntilDeleted,
  createGroup,
  createTopic,
  waitUntilUsable,
} from '../topics.js';

type Client = Awaited<ReturnType<Conversation['connect']>>;
type RequestedTopic = Pick<Topic, 'name'> & Partial<Topic>;

const body = (topics: readonly RequestedTopic[] | null, allowAutoTopicCreation = false) => ({
  topics: topics === null ? null : topics.map(({ name, id = ZERO_UUID }) => ({ name, topicId: id })),
  allowAutoTopicCreation,
});

const byId = (topics: readonly Topic[]) => ({
  topics: topics.map(({ id }) => ({ name: null, topicId: id })),
  allowAutoTopicCreation: false,
});

/** Apache Kafka orders topics by name and by error; our broker keeps the request order. */
const ANY_ORDER = { unordered: ['topics'] };

const BAD_NAMES = ['', '.', '..', 'a b', 'a/b', 'ä', 'x'.repeat(250), 'a\u0000b', 'a:b'];

const NAMES = scenarios('metadata', {
  'an unknown topic': async (conversation) => {
    const client = await conversation.connect();
    for (const version of [4, 9, 12]) await conversation.send(client, 'unknown', Metadata, version, body([NO_TOPIC]));
    await waitUntilDeleted(client, NO_TOPIC.name);
  },
  'an unknown id': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'meta-id');
    await conversation.send(client, 'unknown', Metadata, 12, byId([NO_TOPIC]));
    await conversation.send(client, 'known', Metadata, 12, byId([topic]));
    await conversation.send(client, 'one of two', Metadata, 13, byId([topic, NO_TOPIC]), ANY_ORDER);
  },
  'a name and an id': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'meta-both');
    await conversation.send(client, 'both', Metadata, 12, body([topic]));
    await conversation.send(client, 'in version 10', Metadata, 10, body([topic]));
    await conversation.send(client, 'null and zero', Metadata, 10, byId([{ name: '', id: ZERO_UUID }]));
  },
  'invalid names': async (conversation) => {
    const client = await conversation.connect();
    for (const name of BAD_NAMES) await conversation.send(client, `"${name}"`, Metadata, 9, body([{ name }]));
    for (const name of BAD_NAMES)
      await conversation.send(client, `"${name}", with auto-creation`, Metadata, 9, body([{ name }], true));
  },
  'a name of 249 characters': async (conversation) => {
    const client = await conversation.connect();
    await conversation.send(client, 'unknown', Metadata, 9, body([{ name: 'y'.repeat(249) }]));
  },
  'a duplicate topic': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'meta-twice');
    await conversation.send(client, 'twice', Metadata, 9, body([topic, topic]));
    await conversation.send(client, 'unknown twice', Metadata, 9, body([NO_TOPIC, NO_TOPIC]));
  },
  'no topics and all topics': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'meta-all', { partitions: 3 });
    await conversation.send(client, 'none', Metadata, 4, body([]));
    await conversation.send(client, 'none', Metadata, 12, body([]));
    await conversation.send(client, 'none', Metadata, 1, { topics: [] });
    for (const [version, topics] of [
      [0, []],
      [1, null],
      [12, null],
    ] as const) {
      const response = await client.send(Metadata, version, { topics });
      const shown = response.topics.filter(({ name }) => name === topic.name);
      conversation.record(`all topics in v${version}`, shown);
    }
  },
  'the offsets topic is internal': async (conversation) => {
    const client = await conversation.connect();
    await createGroup(conversation, client, 'meta-internal');
    await conversation.send(client, 'offsets', Metadata, 9, body([{ name: '__consumer_offsets' }]));
  },
  'authorized operations': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'meta-operations');
    const request = { ...body([topic]), includeTopicAuthorizedOperations: true };
    for (const version of [8, 10]) {
      await conversation.send(client, 'both', Metadata, version, {
        ...request,
        includeClusterAuthorizedOperations: true,
      });
    }
    await conversation.send(client, 'of the topic', Metadata, 12, request);
    const unknown = { ...body([NO_TOPIC]), includeTopicAuthorizedOperations: true };
    await conversation.send(client, 'of an unknown topic', Metadata, 12, unknown);
  },
  'an auto-created topic has the broker’s default partition count': async (conversation) => {
    const client = await conversation.connect();
    const name = conversation.name('auto-made');
    await client.send(Metadata, 9, body([{ name }], true));
    await waitUntilUsable(client, name);
    await conversation.send(client, 'created', Metadata, 9, body([{ name }]));
  },
  'up to v3 an auto-created topic is unknown in the first response': async (conversation) => {
    const client = await conversation.connect();
    for (const version of [0, 1, 3]) {
      const name = conversation.name(`first-response-v${version}`);
      await conversation.send(client, 'first', Metadata, version, { topics: [{ name }] });
      await waitUntilUsable(client, name);
    }
  },
  'a topic whose name collides with another': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'col.lides');
    await client.send(Metadata, 9, body([{ name: name.replace('.', '_') }], true));
    await conversation.send(client, 'not created', Metadata, 9, body([{ name: name.replace('.', '_') }]));
  },
});

const NO_ID = scenarios('metadata', {
  'neither a name nor an id': async (conversation) => {
    const client = await conversation.connect();
    await conversation.send(client, 'zero', Metadata, 12, byId([{ name: '', id: ZERO_UUID }]));
  },
});

const AUTO_CREATED = scenarios('metadata', {
  'an auto-created topic is in the first response': async (conversation) => {
    await conversation.send(
      await conversation.connect(),
      'first',
      Metadata,
      9,
      body([{ name: conversation.name('first-answer') }], true),
    );
  },
});

const partitionsBody = (topics: readonly RequestedTopic[], limit = 2000, cursor: [string, number] | null = null) => ({
  topics: topics.map(({ name }) => ({ name })),
  responsePartitionLimit: limit,
  cursor: cursor === null ? null : { topicName: cursor[0], partitionIndex: cursor[1] },
});

async function pagedTopics(conversation: Conversation): Promise<{ client: Client; first: Topic; second: Topic }> {
  const client = await conversation.connect();
  const first = await createTopic(conversation, client, 'page-a', { partitions: 3 });
  const second = await createTopic(conversation, client, 'page-b', { partitions: 4 });
  return { client, first, second };
}

const PAGES = scenarios('describe topic partitions', {
  'known and unknown, sorted by name': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'parts', { partitions: 2 });
    const bad = { name: 'a b' };
    const request = partitionsBody([{ name: 'zzz-unknown' }, topic, NO_TOPIC, bad]);
    await conversation.send(client, 'several', DescribeTopicPartitions, 0, request);
    await conversation.send(client, 'twice', DescribeTopicPartitions, 0, partitionsBody([topic, topic]));
  },
  'the offsets topic': async (conversation) => {
    const client = await conversation.connect();
    await createGroup(conversation, client, 'parts-internal');
    await conversation.send(
      client,
      'offsets',
      DescribeTopicPartitions,
      0,
      partitionsBody([{ name: '__consumer_offsets' }]),
    );
  },
  'pages with a cursor': async (conversation) => {
    const { client, first, second } = await pagedTopics(conversation);
    for (const limit of [1, 3, 4, 7, 8]) {
      await conversation.send(
        client,
        `limit ${limit}`,
        DescribeTopicPartitions,
        0,
        partitionsBody([second, first], limit),
      );
    }
    const pages: [string, number][] = [
      [first.name, 1],
      [first.name, 3],
      [second.name, 0],
      [second.name, 2],
      [second.name, 9],
    ];
    for (const page of pages) {
      const request = partitionsBody([first, second], 2, page);
      await conversation.send(client, `from ${page.join('/')}`, DescribeTopicPartitions, 0, request);
    }
  },
  'a cursor that names a topic outside the request': async (conversation) => {
    const { client, first, second } = await cursorTopics(conversation);
    await conversation.send(
      client,
      'between',
      DescribeTopicPartitions,
      0,
      partitionsBody([first, second], 9, ['page-c', 0]),
    );
    await conversation.send(
      client,
      'after all',
      DescribeTopicPartitions,
      0,
      partitionsBody([first, second], 9, ['zzz', 0]),
    );
    await conversation.send(
      client,
      'before all',
      DescribeTopicPartitions,
      0,
      partitionsBody([first, second], 9, ['aaa', 0]),
    );
    const negative = partitionsBody([first, second], 9, [first.name, -1]);
    await conversation.send(client, 'a negative partition', DescribeTopicPartitions, 0, negative);
  },
  'non-positive limits': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'limit-none', { partitions: 2 });
    for (const limit of [0, -1]) {
      await conversation.send(client, `limit ${limit}`, DescribeTopicPartitions, 0, partitionsBody([topic], limit));
    }
  },
});

async function cursorTopics(conversation: Conversation): Promise<{ client: Client; first: Topic; second: Topic }> {
  const client = await conversation.connect();
  const first = await createTopic(conversation, client, 'cursor-a', { partitions: 2 });
  const second = await createTopic(conversation, client, 'cursor-b', { partitions: 2 });
  return { client, first, second };
}

const cluster = { includeClusterAuthorizedOperations: true };

const CLUSTER = scenarios('cluster', {
  'controller and unknown endpoint types': async (conversation) => {
    const request = { ...cluster, endpointType: 2 };
    await conversation.send(await conversation.connect(), 'controllers', DescribeCluster, 1, request);
    await conversation.send(await conversation.connect(), 'type 7', DescribeCluster, 1, {
      ...cluster,
      endpointType: 7,
    });
    await conversation.send(await conversation.connect(), 'type 0', DescribeCluster, 2, {
      ...cluster,
      endpointType: 0,
    });
  },
  'with fenced brokers': async (conversation) => {
    const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true };
    await conversation.send(await conversation.connect(), 'including fenced', DescribeCluster, 2, request);
  },
});

const COORDINATOR = scenarios('find coordinator', {
  'an empty group id': async (conversation) => {
    const client = await conversation.connect();
    await waitForCoordinator(client, 'x');
    await conversation.send(client, 'empty', FindCoordinator, 2, { key: '', keyType: 0 });
    await conversation.send(client, 'empty', FindCoordinator, 4, { keyType: 0, coordinatorKeys: [''] });
  },
  'several groups in one request': async (conversation) => {
    const client = await conversation.connect();
    await waitForCoordinator(client, 'x');
    await conversation.send(client, 'three', FindCoordinator, 4, { keyType: 0, coordinatorKeys: ['a', 'b', 'a'] });
    await conversation.send(client, 'none', FindCoordinator, 5, { keyType: 0, coordinatorKeys: [] });
  },
  'an undefined key type': async (conversation) => {
    const client = await conversation.connect();
    for (const keyType of [3, 9, -1]) {
      await conversation.send(client, `type ${keyType}`, FindCoordinator, 2, { key: 'a', keyType });
      await conversation.send(client, `type ${keyType}`, FindCoordinator, 6, { keyType, coordinatorKeys: ['a'] });
    }
  },
  'share groups below version 6': async (conversation) => {
    await conversation.send(await conversation.connect(), 'share', FindCoordinator, 5, {
      keyType: 2,
      coordinatorKeys: ['g:AAAA:0'],
    });
  },
});

export const METADATA: readonly Scenario[] = [
  ...everyVersion('metadata', Metadata, [0, 13], 'returns a topic', async (conversation, version) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, `meta-v${version}`, { partitions: 2 });
    await conversation.send(client, 'known', Metadata, version, { ...body([topic]), allowAutoTopicCreation: true });
    if (version >= 4)
      await conversation.send(client, 'one unknown', Metadata, version, body([topic, NO_TOPIC]), ANY_ORDER);
  }),
  ...NAMES,
  ...NO_ID.map((scenario) =>
    intentionalDifference(scenario, 'Apache Kafka fails with UNKNOWN_SERVER_ERROR; our broker returns INVALID_REQUEST'),
  ),
  ...AUTO_CREATED.map((scenario) =>
    intentionalDifference(
      scenario,
      'from v4 the client requests the creation, and a kafkajs consumer fails if the topic is reported as unknown',
    ),
  ),
  ...PAGES,
  ...everyVersion('cluster', DescribeCluster, [0, 2], 'returns the broker', async (conversation, version) => {
    await conversation.send(await conversation.connect(), 'cluster', DescribeCluster, version, cluster);
    const request = { includeClusterAuthorizedOperations: false };
    await conversation.send(await conversation.connect(), 'without operations', DescribeCluster, version, request);
  }),
  ...CLUSTER,
  ...everyVersion(
    'find coordinator',
    FindCoordinator,
    [0, 6],
    'finds a group’s coordinator',
    async (conversation, version) => {
      const client = await conversation.connect();
      await waitForCoordinator(client, 'x');
      const key = conversation.name('found');
      const request = version < 4 ? { key } : { coordinatorKeys: [key] };
      await conversation.send(client, 'group', FindCoordinator, version, { ...request, keyType: 0 });
    },
  ),
  ...COORDINATOR,
];
