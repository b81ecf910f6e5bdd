import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, queue, text, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaClient, kafka } from '@trunkline/engine-kafka';
import { fromUtf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';

const Orders = topic('shop.orders', text(), { partitions: 2 });
const Stored = queue('shop.stored', text());
const ACL = {
  resourceType: 'topic',
  resourceName: 'shop.',
  patternType: 'prefixed',
  principal: 'User:ANONYMOUS',
  host: '*',
} as const;

let broker: EmbeddedBroker;
let client: KafkaClient;
let logger: RecordingLogger;
let opened: { close(): Promise<unknown> }[];

function createBus(jobStore = true): Bus {
  const engine = kafka({ brokers: [broker.bootstrap], jobStore });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });
  opened.push(bus);
  return bus;
}

const denyRead = async () =>
  (await client.admin().acls.create([{ ...ACL, operation: 'read', permission: 'deny' }])).check();
const allowRead = async () =>
  (await client.admin().acls.delete([{ resourceType: 'topic', permission: 'deny' }])).check();

beforeEach(async () => {
  logger = new RecordingLogger();
  const set = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'group.initial.rebalance.delay.ms': '0',
  };
  broker = await EmbeddedBroker.start({ memory: true, set });
  opened = [broker];
  const operator = createBus();
  await operator.start();
  client = operator.native(KafkaClient);
  (await client.admin().acls.create([{ ...ACL, operation: 'all', permission: 'allow' }])).check();
  await operator.publish(Orders, 'before', { key: 'ada' });
});
afterEach(async () => {
  for (const each of opened.toReversed()) await each.close();
});

it("a client's consumer throws once when it loses the right to read, and continues when that is restored", async () => {
  const consumer = client.consumer({ reset: 'earliest' });
  opened.push(consumer);
  (await client.admin().topics.create([{ name: 'shop.mail', partitions: 1 }])).check();
  await consumer.subscribe({ groupId: 'mail', topics: ['shop.mail'] });
  const values: string[] = [];
  const errors: string[] = [];
  const poll = () =>
    consumer.poll(50).then(
      (records) => values.push(...records.map(({ value }) => fromUtf8(value!))),
      ({ code }) => errors.push(code),
    );
  await client.producer().send({ topic: 'shop.mail', value: 'before' });
  await until('the first record', async () => (await poll(), values.length === 1));
  await denyRead();
  await until('the error', async () => (await poll(), errors.length > 0));
  await client.producer().send({ topic: 'shop.mail', value: 'after' });
  await poll();
  await allowRead();
  await until('the next record', async () => (await poll(), values.length === 2));
  expect({ values, errors }).toEqual({ values: ['before', 'after'], errors: ['TOPIC_AUTHORIZATION_FAILED'] });
});

it('the health of idle handlers is up again when their right to read is restored', async () => {
  const [bus, earlier] = [createBus(), createBus(false)];
  const handlers = [
    bus.subscribe(Orders, () => {}),
    bus.subscribe(Orders, () => {}, { broadcast: true }),
    bus.work(Stored, () => {}),
    earlier.work(queue('shop.leased', text()), () => {}),
  ];
  await Promise.all([bus.start(), earlier.start()]);
  const allAre = (state: string) => {
    const others = handlers.map((handler) => handler.health()).filter((health) => health.state !== state);
    expect(others.map(({ name, reason }) => ({ name, reason }))).toEqual([]);
    return true;
  };
  await bus.enqueue(Stored, 'job');
  await until('the worker is idle', async () => (await bus.backlog(Stored)).jobs === 0);
  await denyRead();
  await until('the handlers fail', () => allAre('failed'));
  await allowRead();
  await until('the handlers run', () => allAre('running'));
  await until('health is up', () => [bus, earlier].every((each) => each.health().status === 'up'));
});

it('a start that waits for the right to read logs that, and completes once it has the right', async () => {
  await denyRead();
  const bus = createBus();
  bus.subscribe(Orders, () => {});
  const started = bus.start();
  started.catch(() => {});
  const warnings = () => logger.messages('warn').filter((line) => /shop\.orders.*AUTHORIZATION_FAILED/.test(line));
  await until('the warning', () => warnings().length > 0);
  await allowRead();
  await started;
  expect(warnings()).toHaveLength(1);
});
