import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import { CreatePartitions, CreateTopics, DeleteTopics, Metadata } from '@trunkline/kafka-protocol';
import type { Conversation } from '../conversation.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, waitUntilDeleted, createTopic, waitUntilUsable } from '../topics.js';

type Client = Awaited<ReturnType<Conversation['connect']>>;
type Assignments = readonly (readonly number[])[];

interface TopicSpec {
  readonly partitions?: number;
  readonly replicas?: number;
  /** Pairs of a partition index and its brokers. */
  readonly assigned?: readonly (readonly [number, readonly number[]])[];
  readonly configs?: Readonly<Record<string, string | null>>;
}

const topic = (name: string, options: TopicSpec = {}) => ({
  name,
  numPartitions: options.partitions ?? (options.assigned === undefined ? 1 : -1),
  replicationFactor: options.replicas ?? (options.assigned === undefined ? 1 : -1),
  assignments: (options.assigned ?? []).map(([partitionIndex, brokerIds]) => ({ partitionIndex, brokerIds })),
  configs: Object.entries(options.configs ?? {}).map(([key, value]) => ({ name: key, value })),
});

/** Apache Kafka returns its results in hash order. */
const ANY_ORDER = { unordered: ['responses', 'results'] };

/** Creates topics and records the response, sorted by name because its order is not significant. */
const sendCreate = async (
  conversation: Conversation,
  client: Client,
  label: string,
  topics: readonly ReturnType<typeof topic>[],
  validateOnly = false,
  version = 7,
): Promise<void> => {
  const response = await client.send(CreateTopics, version, { topics, timeoutMs: 10_000, validateOnly });
  // The config list is compared once, in the config scenarios. Here only its presence is compared.
  const shown = response.topics.map((at) => ({ ...at, configs: at.configs === null ? null : at.configs.length > 20 }));
  conversation.record(
    label,
    shown.toSorted((left, right) => (left.name < right.name ? -1 : 1)),
  );
};

const validates =
  (...variants: readonly TopicSpec[]) =>
  async (conversation: Conversation): Promise<void> => {
    const client = await conversation.connect();
    for (const [index, options] of variants.entries()) {
      await sendCreate(
        conversation,
        client,
        JSON.stringify(options),
        [topic(conversation.name(`refused-${index}`), options)],
        true,
      );
    }
  };

const CREATE = scenarios('create topics', {
  'an existing topic': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'there');
    await sendCreate(conversation, client, 'again', [topic(name)]);
    await sendCreate(conversation, client, 'validate only', [topic(name)], true);
    await sendCreate(conversation, client, 'with different settings', [topic(name, { partitions: 0, replicas: 9 })]);
  },
  'invalid names': async (conversation) => {
    const client = await conversation.connect();
    for (const name of ['', '.', '..', 'a b', 'a/b', 'ä', 'x'.repeat(250), 'a,b']) {
      await sendCreate(conversation, client, name, [topic(name)], true);
    }
    await sendCreate(conversation, client, '249 characters', [topic('z'.repeat(249))], true);
  },
  'a name that collides with another': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'dot.dot_dot');
    await sendCreate(conversation, client, 'all underscores', [topic(name.replaceAll('.', '_'))]);
    await sendCreate(conversation, client, 'all dots', [topic(name.replaceAll('_', '.'))]);
  },
  'a duplicate topic in one request': async (conversation) => {
    const client = await conversation.connect();
    const name = conversation.name('twice');
    await sendCreate(conversation, client, 'twice', [
      topic(name),
      topic(name, { partitions: 2 }),
      topic(conversation.name('once')),
    ]);
    await waitUntilUsable(client, conversation.name('once'));
    await conversation.send(client, 'not created', Metadata, 9, {
      topics: [{ name, topicId: ZERO_UUID }],
      allowAutoTopicCreation: false,
    });
  },
  nothing: async (conversation) => {
    await sendCreate(conversation, await conversation.connect(), 'nothing', []);
  },
  'broker defaults': async (conversation) => {
    const client = await conversation.connect();
    await sendCreate(conversation, client, '-1 and -1', [
      topic(conversation.name('defaults'), { partitions: -1, replicas: -1 }),
    ]);
    await waitUntilUsable(client, conversation.name('defaults'));
  },
  'invalid partition counts': validates({ partitions: 0 }, { partitions: -2 }),
  'more replicas than brokers': validates({ replicas: 2 }, { replicas: 0 }, { replicas: -2 }, { replicas: 3 }),
  'manual assignments': validates(
    { assigned: [[0, [1]]] },
    {
      assigned: [
        [0, [1]],
        [1, [1]],
      ],
    },
    { assigned: [[1, [1]]] },
    {
      assigned: [
        [0, [1]],
        [2, [1]],
      ],
    },
    {
      assigned: [
        [0, [1]],
        [0, [1]],
      ],
    },
    { assigned: [[0, [1, 1]]] },
    { assigned: [[0, [9]]] },
    { assigned: [[0, [1, 9]]] },
    { assigned: [[0, []]] },
    { assigned: [[0, [-1]]] },
    { assigned: [[0, [1]]], partitions: 1 },
    { assigned: [[0, [1]]], replicas: 1 },
    { assigned: [[0, [1]]], partitions: 1, replicas: 1 },
  ),
  'invalid configs': validates(
    { configs: { 'no.such.config': '1' } },
    { configs: { 'retention.ms': 'soon' } },
    { configs: { 'retention.ms': '-2' } },
    { configs: { 'retention.ms': '' } },
    { configs: { 'retention.ms': null } },
    { configs: { 'cleanup.policy': 'burn' } },
    { configs: { 'cleanup.policy': '' } },
    { configs: { 'cleanup.policy': 'compact, delete' } },
    { configs: { 'compression.type': 'zip' } },
    { configs: { 'segment.bytes': '1000' } },
    { configs: { 'max.message.bytes': '-1' } },
    { configs: { 'min.insync.replicas': '0' } },
    { configs: { 'message.timestamp.type': 'logappendtime' } },
    { configs: { preallocate: 'yes' } },
    { configs: { preallocate: 'TRUE' } },
    { configs: { 'min.cleanable.dirty.ratio': '1.5' } },
    { configs: { 'retention.bytes': '99999999999999999999' } },
    { configs: { 'segment.ms': '0' } },
    { configs: { 'local.retention.ms': '99', 'retention.ms': '10' } },
    { configs: { 'log.retention.ms': '10' } },
    { configs: { 'min.compaction.lag.ms': '10', 'max.compaction.lag.ms': '5' } },
  ),
  'several invalid topics and one valid topic': async (conversation) => {
    const client = await conversation.connect();
    const right = conversation.name('right');
    const topics = [topic('a b'), topic(right), topic(conversation.name('wrong'), { replicas: 7 })];
    await sendCreate(conversation, client, 'mixed', topics, false, 5);
    await waitUntilUsable(client, right);
  },
  'internal topics': async (conversation) => {
    const client = await conversation.connect();
    await sendCreate(conversation, client, 'metadata', [topic('__cluster_metadata')], true);
    await sendCreate(conversation, client, 'transactions', [topic('__transaction_state')], true);
  },
});

const COLLIDE = scenarios('create topics', {
  'two colliding names in one request': async (conversation) => {
    const client = await conversation.connect();
    await sendCreate(
      conversation,
      client,
      'two in one request',
      [topic(conversation.name('co.l')), topic(conversation.name('co_l'))],
      true,
    );
  },
});

const DELETE = scenarios('delete topics', {
  'unknown topics': async (conversation) => {
    const client = await conversation.connect();
    const names = { topicNames: [NO_TOPIC.name, 'a b', ''], timeoutMs: 10_000 };
    await conversation.send(client, 'by name', DeleteTopics, 5, names, ANY_ORDER);
    const named = NO_TOPIC.name;
    const topics = [
      { name: null, topicId: NO_TOPIC.id },
      { name: named, topicId: ZERO_UUID },
    ];
    await conversation.send(client, 'by id and name', DeleteTopics, 6, { topics, timeoutMs: 10_000 }, ANY_ORDER);
    await conversation.send(client, 'nothing', DeleteTopics, 6, { topics: [], timeoutMs: 10_000 });
  },
  'without name and id': async (conversation) => {
    const topics = [{ name: null, topicId: ZERO_UUID }];
    await conversation.send(await conversation.connect(), 'neither', DeleteTopics, 6, { topics, timeoutMs: 10_000 });
  },
  'with name and id': async (conversation) => {
    const client = await conversation.connect();
    const { name, id } = await createTopic(conversation, client, 'both');
    const both = { topics: [{ name, topicId: id }], timeoutMs: 10_000 };
    await conversation.send(client, 'both', DeleteTopics, 6, both);
    const other = { topics: [{ name, topicId: 'CCCCCCCCCCCCCCCCCCCCCA' as Uuid }], timeoutMs: 10_000 };
    await conversation.send(client, 'different id', DeleteTopics, 6, other);
  },
  'a duplicate topic': async (conversation) => {
    const client = await conversation.connect();
    const { name, id } = await createTopic(conversation, client, 'delete-twice');
    const byName = { name, topicId: ZERO_UUID };
    await conversation.send(client, 'twice by name', DeleteTopics, 5, { topicNames: [name, name], timeoutMs: 10_000 });
    await conversation.send(client, 'twice', DeleteTopics, 6, { topics: [byName, byName], timeoutMs: 10_000 });
    const sameTopic = [byName, { name: null, topicId: id }];
    await conversation.send(client, 'by name and by id', DeleteTopics, 6, { topics: sameTopic, timeoutMs: 10_000 });
  },
  're-created immediately': async (conversation) => {
    const client = await conversation.connect();
    const { name, id } = await createTopic(conversation, client, 'recreated');
    await conversation.send(client, 'deleted', DeleteTopics, 6, {
      topics: [{ name, topicId: ZERO_UUID }],
      timeoutMs: 10_000,
    });
    const again = await createTopic(conversation, client, 'recreated');
    conversation.record('different id', again.id !== id);
    await conversation.send(client, 'the old id', Metadata, 12, {
      topics: [{ name: null, topicId: id }],
      allowAutoTopicCreation: false,
    });
  },
});

const addPartitions = (name: string, count: number, assigned: Assignments | null = null) => ({
  name,
  count,
  assignments: assigned === null ? null : assigned.map((brokerIds) => ({ brokerIds })),
});

const GROW = scenarios('create partitions', {
  'a smaller, equal, zero or negative count': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'grow', { partitions: 3 });
    for (const count of [2, 3, 0, -1]) {
      const request = { topics: [addPartitions(name, count)], timeoutMs: 10_000, validateOnly: false };
      await conversation.send(client, `to ${count}`, CreatePartitions, 3, request);
    }
  },
  'unknown topics': async (conversation) => {
    const topics = [addPartitions(NO_TOPIC.name, 3), addPartitions('a b', 3)];
    const request = { topics, timeoutMs: 10_000, validateOnly: false };
    await conversation.send(await conversation.connect(), 'unknown', CreatePartitions, 3, request, ANY_ORDER);
  },
  'validate only': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'grow-validate');
    const request = { topics: [addPartitions(name, 3)], timeoutMs: 10_000, validateOnly: true };
    await conversation.send(client, 'validate', CreatePartitions, 3, request);
    await conversation.send(client, 'partition count unchanged', Metadata, 9, {
      topics: [{ name, topicId: ZERO_UUID }],
      allowAutoTopicCreation: false,
    });
  },
  'manual assignments': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'grow-assigned');
    for (const assigned of [[[1]], [[9]], [[1, 1]], [[]], [[1], [1]], [[1], [9]], []] satisfies Assignments[]) {
      const request = { topics: [addPartitions(name, 3, assigned)], timeoutMs: 10_000, validateOnly: true };
      await conversation.send(client, JSON.stringify(assigned), CreatePartitions, 3, request);
    }
  },
  'a duplicate topic': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'grow-twice');
    const topics = [addPartitions(name, 2), addPartitions(name, 3)];
    await conversation.send(client, 'twice', CreatePartitions, 3, { topics, timeoutMs: 10_000, validateOnly: false });
    await conversation.send(client, 'nothing', CreatePartitions, 3, {
      topics: [],
      timeoutMs: 10_000,
      validateOnly: false,
    });
  },
});

export const TOPICS: readonly Scenario[] = [
  ...everyVersion(
    'create topics',
    CreateTopics,
    [2, 7],
    'creates topics and rejects existing ones',
    async (conversation, version) => {
      const client = await conversation.connect();
      const name = conversation.name(`create-v${version}`);
      await sendCreate(conversation, client, 'created', [topic(name, { partitions: 2 })], false, version);
      await waitUntilUsable(client, name);
      await sendCreate(conversation, client, 'already exists', [topic(name)], false, version);
      const only = topic(conversation.name(`only-v${version}`), { configs: { 'retention.ms': '1000' } });
      await sendCreate(conversation, client, 'validate only', [only], true, version);
      await waitUntilDeleted(client, only.name);
    },
  ),
  ...CREATE,
  ...COLLIDE.map((scenario) =>
    intentionalDifference(
      scenario,
      'our broker rejects colliding names; Apache Kafka misses a collision within one request',
    ),
  ),
  ...everyVersion('delete topics', DeleteTopics, [1, 6], 'deletes', async (conversation, version) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, `drop-v${version}`);
    const request = version < 6 ? { topicNames: [name] } : { topics: [{ name, topicId: ZERO_UUID }] };
    await conversation.send(client, 'deletes', DeleteTopics, version, { ...request, timeoutMs: 10_000 });
    await waitUntilDeleted(client, name);
    await conversation.send(client, 'already deleted', DeleteTopics, version, { ...request, timeoutMs: 10_000 });
  }),
  ...DELETE,
  ...everyVersion('create partitions', CreatePartitions, [0, 3], 'adds partitions', async (conversation, version) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, `grow-v${version}`);
    const request = { topics: [addPartitions(name, 3)], timeoutMs: 10_000, validateOnly: false };
    await conversation.send(client, 'to 3', CreatePartitions, version, request);
    await waitUntilUsable(client, name, 3);
    await conversation.send(client, 'has 3', Metadata, 9, {
      topics: [{ name, topicId: ZERO_UUID }],
      allowAutoTopicCreation: false,
    });
  }),
  ...GROW,
];
