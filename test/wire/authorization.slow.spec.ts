import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { HANDLERS, brokerConfig, handler } from '@trunkline/broker';
import * as apis from '@trunkline/kafka-protocol';
import {
  LinkClient,
  ManualClock,
  RecordingLogger,
  type TestBroker,
  type TestBrokerOptions,
  type TestCluster,
  startTestBroker,
  startTestCluster,
  until,
} from '@trunkline/test-support';
import { CASES } from './authorization/cases.js';
import {
  AUTHORIZER,
  type SecuredBroker,
  acl,
  createAcls,
  errorsIn,
  logIn,
  newTopic,
  plainUsers,
  sendGenerated,
} from './authorization/fixture.js';
import { MATRIX_USERS, testMatrix } from './authorization/matrix.js';
import { ANY_ACL, SCENARIO_USERS, testExtensionScenarios, testScenarios } from './authorization/scenarios.js';
import { type Sender, batchOf } from './data-fixture.js';

const SECURED = {
  ...AUTHORIZER,
  'super.users': 'User:ANONYMOUS; User:admin',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.client.plain.sasl.jaas.config': plainUsers([...MATRIX_USERS, ...SCENARIO_USERS]),
  'connection.failed.authentication.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'auto.create.topics.enable': 'false',
};
const listenersOf = (node: number) => `PLAINTEXT://127.0.0.1:${9_091 + node},CLIENT://127.0.0.1:${9_191 + node}`;
const TOPIC_DENIED = 'TOPIC_AUTHORIZATION_FAILED';

it('has a case for every API that is served after a login', () => {
  // These need no rights. test/wire/push-security.spec.ts checks those of a subscription.
  const unrestricted = [apis.SaslHandshake, apis.SaslAuthenticate, apis.OpenPush, apis.PushControl];
  const tested = new Set([...unrestricted, ...CASES.map(({ api }) => api)]);
  expect(HANDLERS.filter(({ api }) => !tested.has(api)).map(({ api }) => api.name)).toEqual([]);
});

describe('a broker that forwards to a separate controller', () => {
  let cluster: TestCluster;
  let broker: SecuredBroker;

  beforeAll(async () => {
    cluster = await startTestCluster({
      nodes: 2,
      config: { ...SECURED, 'default.replication.factor': '1', 'inter.broker.listener.name': 'PLAINTEXT' },
      configOf: (node) => ({
        listeners: listenersOf(node),
        'process.roles': node === 1 ? 'controller' : 'broker',
      }),
    });
    broker = {
      admin: cluster.connect(2),
      connect: async (listener) => new LinkClient(cluster.node(listener === 'client' ? 2 : 1).broker.link('CLIENT')),
      settled: async () => {},
    };
  });
  afterAll(() => cluster.stop());

  testMatrix(
    () => broker,
    2,
    () => false,
  );
  testExtensionScenarios(() => broker, 2);
  testScenarios(() => broker, 2);

  it('lets the controller judge a forwarded request by the principal of the client', async () => {
    const { forwarding } = cluster.node(2).broker.components;
    const topics = [{ name: 'forwarded', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
    const context = {
      apiVersion: 7,
      correlationId: 1,
      clientId: null,
      clientHost: '/10.0.0.1',
      listenerName: 'CLIENT',
    };
    const forward = async (principal: string) => {
      const from = { ...context, principal, connectionId: 1, closed: new AbortController().signal };
      return errorsIn(await forwarding.forward(apis.CreateTopics, { topics, timeoutMs: 5_000 }, from));
    };
    await createAcls(broker.admin, [acl('bob', 'Topic:Create', 'forwarded', { host: '10.0.0.1' })]);
    expect(await forward('User:alice')).toEqual([TOPIC_DENIED]);
    expect(await forward('User:bob')).toEqual([]);
  });
});

it('serves only super users until a controller has its ACLs', async () => {
  const logger = new RecordingLogger();
  const cluster = await startTestCluster({
    nodes: 2,
    voters: 2,
    config: {
      ...SECURED,
      'allow.everyone.if.no.acl.found': 'true',
      'process.roles': 'controller',
      'controller.quorum.election.timeout.ms': '100',
      'controller.quorum.fetch.timeout.ms': '200',
    },
    configOf: (node) => ({ listeners: listenersOf(node) }),
    logger: () => logger,
  });
  const describeAs = async (user: string) =>
    (await logIn(new LinkClient(cluster.node(1).broker.link('CLIENT')), user)).send(apis.DescribeAcls, 3, ANY_ACL);
  try {
    await until('alice is served', async () => (await describeAs('alice')).errorCode === 0);
    // Without the other voter, the node cannot learn whether its log is complete.
    await Promise.all([cluster.crash(1), cluster.crash(2)]);
    await cluster.restart(1);
    logger.lines.length = 0;
    expect((await describeAs('admin')).errorCode).toBe(0);
    await expect(describeAs('alice')).rejects.toThrow('the connection ended');
    expect(JSON.stringify(logger.lines)).toContain('User:alice sent DescribeAcls before the ACLs were loaded');
  } finally {
    await cluster.stop();
  }
});

describe('a single node', () => {
  let test: TestBroker;
  let logger: RecordingLogger;

  async function start(config: Readonly<Record<string, string>> = {}, options: TestBrokerOptions = {}) {
    logger = new RecordingLogger();
    const listeners = 'PLAINTEXT://127.0.0.1:0,CLIENT://127.0.0.1:0';
    test = await startTestBroker({ ...options, logger, config: { ...SECURED, listeners, ...config } });
  }
  const as = (user: string, clientId = 'test') => logIn(new LinkClient(test.broker.link('CLIENT'), clientId), user);
  const produceValues = (name: string) => ({
    name,
    records: batchOf(['x']),
    transactionalId: null,
    acks: 1,
    timeoutMs: 5_000,
  });
  const produce = async (sender: Sender, name: string) =>
    errorsIn(await sendGenerated(sender, apis.Produce, 9, produceValues(name)));
  const audited = (audit: string) => logger.lines.map(({ fields }) => fields).filter((one) => one['audit'] === audit);
  const setQuota = async (entity: Record<string, string | null>, key: string, value: number) => {
    const parts = Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName }));
    const entries = [{ entity: parts, ops: [{ key, value, remove: false }] }];
    return errorsIn(await test.send(apis.AlterClientQuotas, 1, { entries, validateOnly: false }));
  };
  afterEach(() => test.stop());

  it.each([
    ['the log', {}],
    ['a snapshot', { 'metadata.log.max.record.bytes.between.snapshots': '1' }],
  ])('restores ACLs and quotas from %s', async (_from, config) => {
    await start(config);
    await newTopic(test, 'orders');
    await createAcls(test, [acl('alice', 'Topic:Write', 'orders'), acl('bob', 'Topic:Write', 'orders')]);
    await test.send(apis.DeleteAcls, 3, { filters: [{ ...ANY_ACL, principalFilter: 'User:bob' }] });
    await setQuota({ user: null, 'client-id': 'mail' }, 'request_percentage', 12.5);
    await test.restart();
    expect(await produce(await as('alice'), 'orders')).toEqual([]);
    expect(await produce(await as('bob'), 'orders')).toEqual([TOPIC_DENIED]);
    const { entries } = await test.send(apis.DescribeClientQuotas, 1, { components: [], strict: false });
    expect(entries).toMatchObject([
      { entity: [{ entityName: 'mail' }, { entityName: null }], values: [{ value: 12.5 }] },
    ]);
    await test.restart({ 'authorizer.class.name': '' });
    expect(logger.messages('warn').join()).toContain('the cluster has ACLs, but this node does not enforce them');
  });

  it('opens a resource to everyone only while no ACL applies to it, and creates topics only with Create', async () => {
    await start({ 'allow.everyone.if.no.acl.found': 'true', 'auto.create.topics.enable': 'true' });
    await createAcls(test, [acl('alice', 'Topic:Write', 'listed-'), acl('alice', 'Cluster:Describe')]);
    const alice = await as('alice');
    const topics = [{ name: 'open' }, { name: 'listed-new' }];
    const response = await alice.send(apis.Metadata, 9, { topics, allowAutoTopicCreation: true });
    expect(response.topics.map(errorsIn)).toEqual([[], [TOPIC_DENIED]]);
    expect([...test.broker.components.metadata.image.topics].map(({ name }) => name)).toEqual(['open']);
    expect(await produce(await as('bob'), 'open')).toEqual([]);
    expect(await produce(await as('bob'), 'listed-new')).toEqual([TOPIC_DENIED]);
  });

  it('gives nothing to the client id __admin_client, and closes the connection of a denied acks=0 produce', async () => {
    await start();
    await test.send(apis.FindCoordinator, 3, { key: 'g' });
    await createAcls(test, [acl('alice', 'Topic:All')]);
    expect(await produce(await as('alice', '__admin_client'), '__consumer_offsets')).toEqual([
      'INVALID_TOPIC_EXCEPTION',
    ]);
    const bob = await as('bob');
    const unacknowledged = sendGenerated(bob, apis.Produce, 9, { ...produceValues('orders'), acks: 0 });
    await expect(unacknowledged).rejects.toThrow('the connection ended');
  });

  it('does not keep rebalancing a group whose members see different topics through one pattern', async () => {
    await start();
    for (const name of ['t-alice', 't-bob']) await newTopic(test, name);
    const users = ['alice', 'bob'];
    await createAcls(
      test,
      users.flatMap((user) => [acl(user, 'Group:Read'), acl(user, 'Topic:Read', `t-${user}`)]),
    );
    await test.send(apis.FindCoordinator, 3, { key: 'g' });
    const members = await Promise.all(users.map(async (id) => ({ id, epoch: 0, connection: await as(id) })));
    const round = async () => {
      for (const member of members) {
        const request = { groupId: 'g', memberId: member.id, memberEpoch: member.epoch, rebalanceTimeoutMs: 10_000 };
        const subscription = { subscribedTopicRegex: 't-.*', topicPartitions: [] };
        const response = await member.connection.send(apis.ConsumerGroupHeartbeat, 1, { ...request, ...subscription });
        member.epoch = response.memberEpoch;
      }
      const request = { groupIds: ['g'], includeAuthorizedOperations: false };
      return (await test.send(apis.ConsumerGroupDescribe, 1, request)).groups[0]!.groupEpoch;
    };
    await until('both have joined', async () => (await round()) > 0 && members.every(({ epoch }) => epoch > 0));
    expect(await round()).toBe(await round());
  });

  it('audits changes without their values, and limits the rate of denials', async () => {
    await start({}, { clock: new ManualClock() });
    await createAcls(test, [acl('alice', 'Group:AlterConfigs', 'g-')]);
    const alice = await as('alice');
    const config = { resourceType: 32, resourceName: 'g-1', name: 'consumer.session.timeout.ms', value: '54321' };
    await sendGenerated(alice, apis.IncrementalAlterConfigs, 1, config);
    expect(audited('change')).toMatchObject([
      {
        api: 'CreateAcls',
        principal: 'User:ANONYMOUS',
        change: 'allow AlterConfigs for User:alice from * on prefixed Group:g-',
      },
      { principal: 'User:alice', change: expect.stringContaining('consumer.session.timeout.ms'), result: 'NONE' },
    ]);
    expect(JSON.stringify(audited('change'))).not.toContain('54321');
    for (let count = 0; count < 50; count++) await produce(alice, 'line\nbreak');
    expect(audited('denied')).toHaveLength(20);
    expect(audited('denied')[0]).toMatchObject({
      api: 'Produce',
      operation: 'Write',
      resource: 'Topic:line\uFFFDbreak',
    });
    expect(test.broker.stats().accessDenials).toBe(50);
  });

  it('does not start with a handler that has no rule, or with another authorizer', async () => {
    const unknown = handler({
      api: { ...apis.Heartbeat, key: 31_000 },
      handle: () => ({ errorCode: 0 }),
      failed: () => ({ errorCode: -1 }),
    });
    await expect(start({}, { handlers: [unknown] })).rejects.toThrow('Heartbeat has no authorization rule');
    const values = new Map([['authorizer.class.name', 'com.example.Authorizer']]);
    expect(() => brokerConfig([{ origin: 'test', values }])).toThrow('StandardAuthorizer');
    await start({ 'authorizer.class.name': '' }, { handlers: [unknown] });
  });

  describe('with quotas', () => {
    let clock: ManualClock;
    const startWithTopic = async () => {
      await start({ 'super.users': 'User:ANONYMOUS;User:alice;User:bob' }, { clock: (clock = new ManualClock()) });
      await newTopic(test, 'orders');
    };

    it('reports the delay of a producer, and mutes its connection for that long', async () => {
      await startWithTopic();
      await setQuota({ user: 'alice' }, 'producer_byte_rate', 15);
      const [alice, bob] = [await as('alice'), await as('bob')];
      const send = (sender: Sender) => sendGenerated(sender, apis.Produce, 9, produceValues('orders'));
      expect((await send(alice)).throttleTimeMs).toBe(0);
      const throttled = await send(alice);
      expect([errorsIn(throttled), throttled.throttleTimeMs > 1_000]).toEqual([[], true]);
      const muted = send(alice);
      clock.advance(throttled.throttleTimeMs - 1);
      const offsetOf = ({ responses }: typeof throttled) => responses[0]!.partitionResponses[0]!.baseOffset;
      expect(offsetOf(await send(bob))).toBe(2n);
      clock.advance(1);
      expect(offsetOf(await muted)).toBe(3n);
      expect(test.broker.stats().throttles?.producer_byte_rate.requests).toBe(2);
    });

    it('withholds records from a consumer that is over its quota, also on a new connection', async () => {
      await startWithTopic();
      await produce(test, 'orders');
      await setQuota({ 'client-id': null }, 'consumer_byte_rate', 10);
      const values = { topic: 'orders', forgottenTopicsData: [], partitionMaxBytes: 1_000 };
      const fetch = async (clientId: string, more = {}) =>
        sendGenerated(await as('alice', clientId), apis.Fetch, 12, { ...values, ...more });
      const first = await fetch('one');
      expect([first.responses.length, first.throttleTimeMs > 0]).toEqual([1, true]);
      const second = await fetch('one');
      expect([second.responses.length, second.throttleTimeMs > 0]).toEqual([0, true]);
      expect((await fetch('two')).responses).toHaveLength(1);
      expect((await fetch('one', { replicaId: 2 })).throttleTimeMs).toBe(0);
      clock.advance(second.throttleTimeMs);
      expect((await fetch('one')).responses).toHaveLength(1);
    });

    it('throttles by request time', async () => {
      await start();
      await setQuota({ user: 'alice' }, 'request_percentage', 1e-9);
      expect((await (await as('alice')).send(apis.Metadata, 9, { topics: null })).throttleTimeMs).toBe(1_000);
    });

    it('rejects topics beyond the mutation quota, refunds failures, and only delays old clients', async () => {
      await startWithTopic();
      await setQuota({ user: null }, 'controller_mutation_rate', 1);
      const create = async (version: number, sizes: Record<string, number>, replicationFactor = 1) => {
        const topics = Object.entries(sizes).map(([name, numPartitions]) => ({
          name,
          numPartitions,
          replicationFactor,
          assignments: [],
          configs: [],
        }));
        const response = await (await as('alice')).send(apis.CreateTopics, version, { topics, timeoutMs: 5_000 });
        return [response.throttleTimeMs, ...response.topics.map((topic) => errorsIn(topic).join())];
      };
      expect(await create(7, { invalid: 500 }, 9)).toEqual([0, 'INVALID_REPLICATION_FACTOR']);
      expect(await create(7, { first: 13, second: 1 })).toEqual([2_000, '', 'THROTTLING_QUOTA_EXCEEDED']);
      expect(await create(5, { second: 1 })).toEqual([3_000, '']);
      const remove = async () =>
        errorsIn(await (await as('alice')).send(apis.DeleteTopics, 5, { topicNames: ['second'], timeoutMs: 5_000 }));
      expect(await remove()).toEqual(['THROTTLING_QUOTA_EXCEEDED']);
      clock.advance(3_000);
      expect(await remove()).toEqual([]);
      const topics = [{ name: 'first', count: 14, assignments: null }];
      const grown = await (
        await as('alice')
      ).send(apis.CreatePartitions, 3, { topics, timeoutMs: 5_000, validateOnly: false });
      expect(errorsIn(grown)).toEqual(['THROTTLING_QUOTA_EXCEEDED']);
    });

    it('applies the most specific quota, and bounds the state that client ids can create', async () => {
      await startWithTopic();
      const quotas = test.broker.components.quotas!;
      const quotaOf = (clientId: string) => quotas.of({ principal: 'User:alice', clientId })!.producer_byte_rate!;
      const leastSpecificFirst = [
        { 'client-id': null },
        { 'client-id': 'mail' },
        { user: null },
        { user: null, 'client-id': null },
        { user: null, 'client-id': 'mail' },
        { user: 'alice' },
        { user: 'alice', 'client-id': null },
        { user: 'alice', 'client-id': 'mail' },
      ];
      for (const [at, entity] of leastSpecificFirst.entries()) {
        await setQuota(entity, 'producer_byte_rate', 100 + at);
        expect(quotaOf('mail').perSecond).toBe(100 + at);
      }
      for (let id = 0; id < 10_020; id++) quotas.charge(quotaOf(`id-${id}`), 100);
      expect(quotas.trackedCount).toBe(10_001);
      expect(quotas.throttleMs(quotaOf('another'))).toBeGreaterThan(0);
      clock.advance(2_000);
      expect(quotas.throttleMs(quotaOf('another'))).toBe(0);
    });

    it.each([
      [{ ip: 'example.com' }, 'connection_creation_rate', 1],
      [{ ip: '10.0.0.1' }, 'producer_byte_rate', 1],
      [{ user: '' }, 'producer_byte_rate', 1],
      [{ user: 'alice' }, 'producer_byte_rate', 1.5],
      [{ user: 'alice' }, 'request_percentage', Number.NaN],
      [{ user: 'alice' }, 'request_percentage', 0],
    ])('rejects %j with %s=%d', async (entity, key, value) => {
      await start();
      expect(await setQuota(entity, key, value)).toEqual(['INVALID_REQUEST']);
    });
  });
});
