import {
  CreateTopics,
  type Decoded,
  DescribeConfigs,
  IncrementalAlterConfigs,
  ListConfigResources,
} from '@trunkline/kafka-protocol';
import {
  ANY_ORDER,
  APPEND,
  BROKER,
  BROKER_LOGGER,
  CLIENT_METRICS,
  type Change,
  type Described,
  GROUP,
  NODE_ID,
  OTHER_CONFIGS,
  SET,
  TOPIC,
  changeBody,
  describe,
  describeBody,
  waitForConfig,
} from '../resources.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, createTopic } from '../topics.js';

/** The parts of a config description that must match although the brokers have different directories and listeners. */
const outline = ({ results }: Described) =>
  results.map(({ configs, ...rest }) => ({
    ...rest,
    configs: configs.map(({ name, readOnly, isSensitive, configType }) => ({
      name,
      readOnly,
      isSensitive,
      configType,
    })),
  }));

const DESCRIBE = scenarios('describe configs', {
  'every config of a topic': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'all-configs', { configs: { 'retention.ms': '5000' } });
    for (const keys of [null, []]) {
      const { results } = await client.send(DescribeConfigs, 4, describeBody(TOPIC, name, keys));
      const shown = results.map((at) => ({
        ...at,
        configs: at.configs.filter((config) => !OTHER_CONFIGS.has(config.name)),
      }));
      conversation.record(`keys: ${String(keys)}`, shown, ANY_ORDER);
    }
  },
  'named configs of a topic': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'named-configs', {
      configs: { 'cleanup.policy': 'delete,compact' },
    });
    await describe(conversation, client, TOPIC, name, [
      'cleanup.policy',
      'retention.ms',
      'no.such.config',
      'segment.bytes',
    ]);
    const request = { ...describeBody(TOPIC, name, ['cleanup.policy']), includeSynonyms: false };
    await conversation.send(client, 'without synonyms', DescribeConfigs, 4, request);
    const documented = { ...describeBody(TOPIC, name, ['cleanup.policy']), includeDocumentation: true };
    await conversation.send(client, 'with documentation', DescribeConfigs, 4, documented);
  },
  'unknown resources': async (conversation) => {
    const client = await conversation.connect();
    for (const [type, name] of [
      [TOPIC, NO_TOPIC.name],
      [TOPIC, 'a b'],
      [TOPIC, ''],
      [BROKER, '99'],
      [BROKER, 'one'],
      [99, 'x'],
      [0, 'x'],
      [GROUP, ''],
      [BROKER_LOGGER, '99'],
    ] as const) {
      await conversation.send(
        client,
        `${type} "${name}"`,
        DescribeConfigs,
        4,
        describeBody(type, name, ['retention.ms']),
      );
    }
    await conversation.send(client, 'nothing', DescribeConfigs, 4, { resources: [] });
  },
  'client metrics': async (conversation) => {
    const client = await conversation.connect();
    const name = conversation.name('metrics');
    const change: Change = ['interval.ms', SET, '60000'];
    await conversation.send(client, 'set', IncrementalAlterConfigs, 1, changeBody(CLIENT_METRICS, name, [change]));
    await waitForConfig(client, CLIENT_METRICS, name, 'interval.ms', '60000');
    await describe(conversation, client, CLIENT_METRICS, name, null);
    const wrong: Change = ['interval.ms', SET, '1'];
    await conversation.send(client, 'too short', IncrementalAlterConfigs, 1, changeBody(CLIENT_METRICS, name, [wrong]));
    const unknown: Change = ['retention.ms', SET, '1'];
    await conversation.send(client, 'unknown', IncrementalAlterConfigs, 1, changeBody(CLIENT_METRICS, name, [unknown]));
    for (const value of ['client_id', 'nothing=a', 'client_id=(', 'client_id=a=b']) {
      const request = changeBody(CLIENT_METRICS, name, [['match', SET, value]]);
      await conversation.send(client, value, IncrementalAlterConfigs, 1, { ...request, validateOnly: true });
    }
    await describe(conversation, client, CLIENT_METRICS, name, ['match']);
    await describe(conversation, client, CLIENT_METRICS, conversation.name('no-metrics'), null);
    await describe(conversation, client, CLIENT_METRICS, '', null);
  },
  'a duplicate resource': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'twice-configs');
    const one = { resourceType: TOPIC, resourceName: name, configurationKeys: ['retention.ms'] };
    await conversation.send(client, 'twice', DescribeConfigs, 4, { resources: [one, one] });
  },
  'broker configs': async (conversation) => {
    const client = await conversation.connect();
    const keys = [
      'num.partitions',
      'log.retention.ms',
      'log.retention.hours',
      'log.segment.bytes',
      'message.max.bytes',
      'auto.create.topics.enable',
      'default.replication.factor',
      'offsets.retention.minutes',
      'log.cleanup.policy',
      'compression.type',
      'delete.topic.enable',
      'socket.request.max.bytes',
      'log.message.timestamp.type',
      'offset.metadata.max.bytes',
    ];
    for (const key of keys) {
      const request = describeBody(BROKER, NODE_ID, [key]);
      await conversation.send(client, key, DescribeConfigs, 4, request);
    }
    await conversation.send(
      client,
      'listeners',
      DescribeConfigs,
      4,
      describeBody(BROKER, NODE_ID, ['advertised.listeners']),
      {
        differs: ['value'],
      },
    );
  },
  'our broker configs have the same attributes as Kafka’s': async (conversation) => {
    const client = await conversation.connect();
    const keys = ['log.dirs', 'broker.rack', 'num.io.threads', 'queued.max.requests'];
    const response = await client.send(DescribeConfigs, 4, describeBody(BROKER, NODE_ID, keys));
    conversation.record('outline', outline(response), ANY_ORDER);
  },
  'a group': async (conversation) => {
    const client = await conversation.connect();
    const group = conversation.name('config-group');
    await conversation.send(client, 'before', DescribeConfigs, 4, describeBody(GROUP, group, null), ANY_ORDER);
    const change: Change = ['consumer.session.timeout.ms', SET, '50000'];
    await conversation.send(client, 'set', IncrementalAlterConfigs, 1, changeBody(GROUP, group, [change]));
    await waitForConfig(client, GROUP, group, 'consumer.session.timeout.ms', '50000');
    await conversation.send(client, 'after', DescribeConfigs, 4, describeBody(GROUP, group, null), ANY_ORDER);
    const wrong: Change = ['consumer.session.timeout.ms', SET, '1'];
    await conversation.send(client, 'too short', IncrementalAlterConfigs, 1, changeBody(GROUP, group, [wrong]));
    const unknown: Change = ['retention.ms', SET, '1'];
    await conversation.send(
      client,
      'not a group config',
      IncrementalAlterConfigs,
      1,
      changeBody(GROUP, group, [unknown]),
    );
  },
});

const LISTED = scenarios('list config resources', {
  'by type': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'listed', { configs: { 'retention.ms': '5000' } });
    const group = conversation.name('listed-group');
    const change: Change = ['consumer.session.timeout.ms', SET, '50000'];
    await client.send(IncrementalAlterConfigs, 1, changeBody(GROUP, group, [change]));
    await waitForConfig(client, GROUP, group, 'consumer.session.timeout.ms', '50000');
    for (const types of [[], [TOPIC], [GROUP], [BROKER], [TOPIC, GROUP]]) {
      const response = await client.send(ListConfigResources, 1, { resourceTypes: types });
      const shown = response.configResources.filter(
        ({ resourceName, resourceType }) => resourceName === name || resourceName === group || resourceType === BROKER,
      );
      conversation.record(types.join() || 'all', { errorCode: response.errorCode, shown }, { unordered: ['shown'] });
    }
    await conversation.send(client, 'an unknown type', ListConfigResources, 1, { resourceTypes: [99] });
  },
});

const ELR = scenarios('describe configs', {
  'cluster-wide defaults': async (conversation) => {
    const client = await conversation.connect();
    await conversation.send(client, 'defaults', DescribeConfigs, 4, describeBody(BROKER, '', null));
  },
  'min.insync.replicas of a topic': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'min-isr-config');
    await describe(conversation, client, TOPIC, name, ['min.insync.replicas']);
  },
});

const OWN_DEFAULTS = scenarios('describe configs', {
  'defaults that differ in our broker': async (conversation) => {
    const client = await conversation.connect();
    await describe(conversation, client, BROKER, NODE_ID, ['group.initial.rebalance.delay.ms', 'node.id']);
  },
});

const NOT_DYNAMIC = scenarios('describe configs', {
  'dynamic broker configs': async (conversation) => {
    const client = await conversation.connect();
    const keys = ['listeners', 'max.connections'];
    conversation.record(
      'outline',
      outline(await client.send(DescribeConfigs, 4, describeBody(BROKER, NODE_ID, keys))),
      ANY_ORDER,
    );
  },
});

const LOGGERS = scenarios('list config resources', {
  'broker loggers': async (conversation) => {
    const client = await conversation.connect();
    await conversation.send(client, 'loggers', ListConfigResources, 1, { resourceTypes: [BROKER_LOGGER] });
    for (const [name, change] of [
      ['99', ['root', SET, 'INFO']],
      [NODE_ID, ['no.such.logger', SET, 'INFO']],
      [NODE_ID, ['root', APPEND, 'INFO']],
    ] satisfies [string, Change][]) {
      const request = changeBody(BROKER_LOGGER, name, [change]);
      await conversation.send(client, change.join(' '), IncrementalAlterConfigs, 1, request);
    }
  },
});

export const CONFIGS: readonly Scenario[] = [
  ...everyVersion('describe configs', DescribeConfigs, [1, 4], 'of a topic', async (conversation, version) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, `configs-v${version}`, {
      configs: { 'retention.ms': '5000' },
    });
    const request = {
      ...describeBody(TOPIC, name, ['retention.ms', 'cleanup.policy']),
      includeDocumentation: version >= 3,
    };
    await conversation.send(client, 'two', DescribeConfigs, version, request, ANY_ORDER);
  }),
  ...DESCRIBE,
  ...everyVersion('list config resources', ListConfigResources, [0, 1], 'lists', async (conversation, version) => {
    const client = await conversation.connect();
    const response = await client.send(ListConfigResources, version, {});
    conversation.record('without names', { errorCode: response.errorCode, types: typesOf(response) });
  }),
  ...LISTED,
  ...ELR.map((scenario) =>
    intentionalDifference(
      scenario,
      'with eligible leader replicas enabled, Kafka stores min.insync.replicas as a cluster-wide default',
    ),
  ),
  ...OWN_DEFAULTS.map((scenario) =>
    intentionalDifference(scenario, 'our broker defaults to no initial rebalance delay and has a default node id'),
  ),
  ...NOT_DYNAMIC.map((scenario) =>
    intentionalDifference(scenario, 'our broker reads them at startup, so it describes them as read-only'),
  ),
  ...LOGGERS,
  ...scenarios('create topics', {
    'the response lists the topic’s configs': async (conversation) => {
      const client = await conversation.connect();
      const configs = [{ name: 'retention.ms', value: '5000' }];
      const topic = {
        name: conversation.name('answers-configs'),
        numPartitions: 1,
        replicationFactor: 1,
        assignments: [],
        configs,
      };
      const request = { topics: [topic], timeoutMs: 10_000, validateOnly: true };
      const { topics } = await client.send(CreateTopics, 5, request);
      const shown = topics.map((at) => ({ ...at, configs: at.configs?.filter((one) => !OTHER_CONFIGS.has(one.name)) }));
      conversation.record('configs', shown, ANY_ORDER);
    },
  }),
];

function typesOf({ configResources }: Decoded<(typeof ListConfigResources)['response']>): number[] {
  const types = new Set(configResources.map(({ resourceType }) => resourceType));
  return [...types].toSorted((left, right) => left - right);
}
