import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, call, json } from '@trunkline/bus';
import type { Admin } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';
import { AUTHORIZER, plainUsers } from '../wire/authorization/fixture.js';

const Echo = call('shop.echo', { request: json<number>(), reply: json<number>(), partitions: 1 });
let broker: EmbeddedBroker;
let administrator: ReturnType<typeof kafka>;
let admin: Admin;
let bus: Bus;

const engineOf = (username: string, options: Partial<KafkaOptions> = {}) =>
  kafka({ brokers: [broker.bootstrap], sasl: { mechanism: 'PLAIN', username, password: username }, ...options });
const right = (resourceType: 'topic' | 'group', resourceName: string, operation: 'all' | 'describe') =>
  ({
    resourceType,
    resourceName,
    patternType: 'prefixed',
    operation,
    principal: 'User:shop',
    host: '*',
    permission: 'allow',
  }) as const;

beforeAll(async () => {
  const set = {
    ...AUTHORIZER,
    'super.users': 'User:admin;User:ANONYMOUS',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers(['shop']),
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
  administrator = engineOf('admin');
  await administrator.start();
  admin = administrator.native().admin();
  await administrator.ensure([{ channel: 'readonly.trunkline.announcements', partitions: 1 }]);
  const acls = [
    right('topic', 'shop.', 'all'),
    right('group', 'shop.', 'all'),
    ...['hidden.', 'readonly.', 'missing.'].map((prefix) => right('topic', `${prefix}trunkline.pauses`, 'all')),
    right('topic', 'readonly.', 'describe'),
    right('topic', 'missing.', 'all'),
  ];
  (await admin.acls.create(acls)).check();
});
afterEach(() => bus.close());
afterAll(async () => {
  await administrator.close();
  await broker.close();
});

it.each([
  ['may not see the topic', 'hidden.', true, 'TOPIC_AUTHORIZATION_FAILED'],
  ['may not write to it', 'readonly.', true, 'TOPIC_AUTHORIZATION_FAILED'],
  ['does not create topics', 'missing.', false, 'do not exist: missing.trunkline.announcements'],
])(
  'a service that %s warns once about announcements and keeps working',
  async (_, sharedTopicPrefix, createTopics, error) => {
    await administrator.ensure([{ channel: `${sharedTopicPrefix}trunkline.pauses`, partitions: 1, compact: true }]);
    await administrator.ensure(
      ['shop.echo', 'shop.echo.control', 'shop.inbox'].map((channel) => ({ channel, partitions: 1 })),
    );
    const logger = new RecordingLogger();
    const engine = engineOf('shop', { createTopics });
    const telemetry = { sharedTopicPrefix, announcements: { intervalMs: 100 } };
    const ports = { logger, clock: nodeClock, random: nodeRandom };
    bus = new Bus({ service: 'shop', engine, limits: { inboxPartitions: 1 }, ...ports, ...telemetry });
    bus.respond(Echo, (value) => value);
    await bus.start();
    const problems = () => logger.lines.filter(({ level }) => level === 'warn' || level === 'error');
    await until('the warning', async () => (await bus.request(Echo, 1)) === 1 && problems().length > 0, 20_000);
    expect([await bus.request(Echo, 2), bus.health().status]).toEqual([2, 'up']);
    await bus.close();
    const message = expect.stringContaining(`cannot write to ${sharedTopicPrefix}trunkline.announcements`);
    expect(problems()).toMatchObject([{ level: 'warn', message, fields: { error: expect.stringContaining(error) } }]);
  },
  30_000,
);
