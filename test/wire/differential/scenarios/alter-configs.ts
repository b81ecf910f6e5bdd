import { AlterConfigs, DescribeConfigs, IncrementalAlterConfigs } from '@trunkline/kafka-protocol';
import type { Conversation } from '../conversation.js';
import {
  APPEND,
  BROKER,
  type Change,
  DELETE,
  GROUP,
  NODE_ID,
  SET,
  SUBTRACT,
  TOPIC,
  changeBody,
  describe,
  describeBody,
  waitForConfig,
  setBody,
} from '../resources.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, createTopic } from '../topics.js';

const changes =
  (base: string, ...given: readonly (readonly Change[])[]) =>
  async (conversation: Conversation): Promise<void> => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, base, { configs: { 'cleanup.policy': 'compact' } });
    for (const one of given) {
      await conversation.send(
        client,
        JSON.stringify(one),
        IncrementalAlterConfigs,
        1,
        changeBody(TOPIC, name, one, true),
      );
    }
  };

const INCREMENTAL = scenarios('incremental alter configs', {
  'append and subtract': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'append');
    const steps: readonly (readonly [Change, string])[] = [
      [['cleanup.policy', APPEND, 'compact'], 'delete,compact'],
      [['cleanup.policy', APPEND, 'compact'], 'delete,compact'],
      [['cleanup.policy', SUBTRACT, 'delete'], 'compact'],
      [['cleanup.policy', SUBTRACT, 'delete'], 'compact'],
      [['cleanup.policy', SET, 'compact,delete'], 'compact,delete'],
      [['cleanup.policy', DELETE, null], 'delete'],
    ];
    for (const [change, value] of steps) {
      await conversation.send(client, change.join(' '), IncrementalAlterConfigs, 1, changeBody(TOPIC, name, [change]));
      await waitForConfig(client, TOPIC, name, 'cleanup.policy', value);
    }
  },
  'invalid changes': changes(
    'refused',
    [['no.such.config', SET, '1']],
    [['no.such.config', DELETE, null]],
    [['retention.ms', SET, 'soon']],
    [['retention.ms', SET, null]],
    [['retention.ms', DELETE, 'value']],
    [['retention.ms', APPEND, '1']],
    [['retention.ms', SUBTRACT, '1']],
    [['cleanup.policy', APPEND, 'burn']],
    [['cleanup.policy', APPEND, null]],
    [['cleanup.policy', SUBTRACT, 'compact']],
    [
      ['retention.ms', SET, '1'],
      ['retention.ms', SET, '2'],
    ],
    [
      ['retention.ms', SET, '1'],
      ['segment.bytes', SET, '1'],
    ],
    [['segment.bytes', SET, '1048575']],
    [['', SET, '1']],
    [],
  ),
  'unknown resources': async (conversation) => {
    const client = await conversation.connect();
    const change: Change = ['retention.ms', SET, '1'];
    for (const [type, name] of [
      [TOPIC, NO_TOPIC.name],
      [TOPIC, 'a b'],
      [TOPIC, ''],
      [BROKER, '99'],
      [BROKER, 'one'],
      [GROUP, ''],
      [99, 'x'],
      [0, 'x'],
    ] as const) {
      await conversation.send(
        client,
        `${type} "${name}"`,
        IncrementalAlterConfigs,
        1,
        changeBody(type, name, [change]),
      );
    }
    await conversation.send(client, 'nothing', IncrementalAlterConfigs, 1, { resources: [], validateOnly: false });
  },
  'a duplicate resource': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'alter-twice');
    const [one] = changeBody(TOPIC, name, [['retention.ms', SET, '7']]).resources;
    const request = { resources: [one!, one!], validateOnly: true };
    await conversation.send(client, 'twice', IncrementalAlterConfigs, 1, request, { unordered: ['responses'] });
  },
  'validate only': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'alter-validate');
    const change: Change = ['retention.ms', SET, '7'];
    await conversation.send(client, 'validate', IncrementalAlterConfigs, 1, changeBody(TOPIC, name, [change], true));
    await describe(conversation, client, TOPIC, name, ['retention.ms']);
  },
  'broker configs': async (conversation) => {
    const client = await conversation.connect();
    const variants: Change[] = [
      ['log.retention.ms', SET, '1000000'],
      ['node.id', SET, '7'],
      ['num.partitions', SET, '7'],
      ['advertised.listeners', SET, 'PLAINTEXT://a:1'],
      ['message.max.bytes', SET, 'many'],
    ];
    for (const change of variants) {
      await conversation.send(
        client,
        change[0],
        IncrementalAlterConfigs,
        1,
        changeBody(BROKER, NODE_ID, [change], true),
      );
      await conversation.send(
        client,
        `${change[0]}, cluster-wide`,
        IncrementalAlterConfigs,
        1,
        changeBody(BROKER, '', [change], true),
      );
    }
  },
  'broker configs that we do not implement': async (conversation) => {
    const client = await conversation.connect();
    const stored = ['my.plugin.token', 'listener.name.plaintext.sasl.kerberos.service.name'];
    const others = [
      'sasl.kerberos.service.name',
      'remote.fetch.max.wait.ms',
      'zookeeper.connect',
      'telemetry.max.bytes',
    ];
    for (const name of [...stored, ...others, 'principal.builder.class']) {
      for (const broker of [NODE_ID, '']) {
        const request = changeBody(BROKER, broker, [[name, SET, '600']], true);
        await conversation.send(client, `${name} on "${broker}"`, IncrementalAlterConfigs, 1, request);
      }
    }
    const alter = (operation: number, value: string | null) => {
      const request = changeBody(
        BROKER,
        NODE_ID,
        stored.map((name) => [name, operation, value]),
      );
      return conversation.send(client, `operation ${operation}`, IncrementalAlterConfigs, 1, request);
    };
    await alter(SET, 'kafka');
    await waitForConfig(client, BROKER, NODE_ID, stored[1]!, 'kafka');
    await describe(conversation, client, BROKER, NODE_ID, stored);
    await alter(DELETE, null);
  },
  'topics inherit a broker’s default': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'from-broker');
    const key = 'log.flush.interval.messages';
    const set = async (at: string, operation: number, value: string | null) => {
      const request = changeBody(BROKER, at, [[key, operation, value]]);
      await conversation.send(client, `${at} ${operation}`, IncrementalAlterConfigs, 1, request);
    };
    await set('', SET, '777');
    await waitForConfig(client, TOPIC, name, 'flush.messages', '777');
    await describe(conversation, client, TOPIC, name, ['flush.messages']);
    await describe(conversation, client, BROKER, '', [key]);
    await set(NODE_ID, SET, '778');
    await waitForConfig(client, TOPIC, name, 'flush.messages', '778');
    await describe(conversation, client, TOPIC, name, ['flush.messages']);
    await describe(conversation, client, BROKER, NODE_ID, [key]);
    await set(NODE_ID, DELETE, null);
    await set('', DELETE, null);
    await waitForConfig(client, TOPIC, name, 'flush.messages', '9223372036854775807');
    await describe(conversation, client, TOPIC, name, ['flush.messages']);
  },
});

const ALTER = scenarios('alter configs', {
  'replaces all configs': async (conversation) => {
    const client = await conversation.connect();
    const configs = { 'retention.ms': '5000', 'max.message.bytes': '2000' };
    const { name } = await createTopic(conversation, client, 'replaces', { configs });
    await conversation.send(client, 'one', AlterConfigs, 2, setBody(TOPIC, name, { 'retention.bytes': '9' }));
    await waitForConfig(client, TOPIC, name, 'retention.bytes', '9');
    await describe(conversation, client, TOPIC, name, Object.keys(configs));
    await conversation.send(client, 'none', AlterConfigs, 2, setBody(TOPIC, name, {}));
    await waitForConfig(client, TOPIC, name, 'retention.bytes', '-1');
  },
  'invalid changes': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'alter-refused');
    for (const values of [{ 'no.such.config': '1' }, { 'retention.ms': 'soon' }, { 'retention.ms': null }]) {
      await conversation.send(client, JSON.stringify(values), AlterConfigs, 2, setBody(TOPIC, name, values));
    }
    await conversation.send(client, 'unknown topic', AlterConfigs, 2, setBody(TOPIC, NO_TOPIC.name, {}));
    await conversation.send(client, 'unknown broker', AlterConfigs, 2, setBody(BROKER, '99', {}));
    await conversation.send(client, 'unknown type', AlterConfigs, 2, setBody(99, 'x', {}));
    await describe(conversation, client, TOPIC, name, ['retention.ms']);
  },
  'described configs can be written back': async (conversation) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'write-back');
    const { results } = await client.send(DescribeConfigs, 4, describeBody(TOPIC, name, null));
    const known = (results[0]?.configs ?? []).map((config) => [config.name, config.value] as const);
    await conversation.send(client, 'written back', AlterConfigs, 2, setBody(TOPIC, name, Object.fromEntries(known)));
  },
});

const UNDEFINED = scenarios('incremental alter configs', {
  'an undefined operation': changes('operation', [['retention.ms', 9, '1']]),
});

export const ALTER_CONFIGS: readonly Scenario[] = [
  ...everyVersion(
    'incremental alter configs',
    IncrementalAlterConfigs,
    [0, 1],
    'sets',
    async (conversation, version) => {
      const client = await conversation.connect();
      const { name } = await createTopic(conversation, client, `incremental-v${version}`);
      const request = changeBody(TOPIC, name, [['retention.ms', SET, '7777']]);
      await conversation.send(client, 'set', IncrementalAlterConfigs, version, request);
      await waitForConfig(client, TOPIC, name, 'retention.ms', '7777');
    },
  ),
  ...INCREMENTAL,
  ...everyVersion('alter configs', AlterConfigs, [0, 2], 'sets', async (conversation, version) => {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, `alter-v${version}`);
    await conversation.send(client, 'set', AlterConfigs, version, setBody(TOPIC, name, { 'retention.ms': '7777' }));
    await waitForConfig(client, TOPIC, name, 'retention.ms', '7777');
  }),
  ...ALTER,
  ...UNDEFINED.map((scenario) =>
    intentionalDifference(scenario, 'Apache Kafka fails with UNKNOWN_SERVER_ERROR; our broker returns INVALID_REQUEST'),
  ),
];
