import { afterEach, expect, it, jest } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import { EmbeddedBroker, EmbeddedCluster } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import {
  apacheKafkaVersion,
  describeUnless,
  freePort,
  startApacheKafka,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { KafkaInspector } from '../../../../libs/engine-kafka/src/inspector.js';
import type { Overview } from '../../../../libs/console/src/overview/api-types.js';
import { ANNOUNCEMENTS, announce, announcement } from '../../../../libs/console/test/announcements.js';
import { runFailingHandlers } from '../../../../libs/console/test/failing-handlers.js';
import { runIdleReaders } from '../../../../libs/console/test/idle-readers.js';
import {
  Resources,
  WAIT_MS,
  eventually,
  runOverviewScenario,
} from '../../../../libs/console/test/overview-scenario.js';
import { freePortPair } from '../../../conformance/client/brokers.js';

const TEST_MS = 3 * WAIT_MS;
const Orders = topic('orders', json<number>(), { partitions: 3 });

const resources = new Resources();
afterEach(() => resources.close(), WAIT_MS);

const instancesOf = ({ status, totals }: Overview) => [status, totals.instances];

it(
  'shows problems, rates, calls and the map on the embedded broker',
  async () => {
    const broker = resources.add(await EmbeddedBroker.start({ memory: true }));
    await runOverviewScenario(() => broker.engine(), resources);
  },
  TEST_MS,
);

it(
  'reports the failing handlers of every pattern on the embedded broker',
  async () => {
    const broker = resources.add(await EmbeddedBroker.start({ memory: true }));
    await runFailingHandlers(() => broker.engine(), resources);
  },
  TEST_MS,
);

it(
  'reports a stopped failure hook, and a stopped subscriber of a queue',
  async () => {
    const broker = resources.add(await EmbeddedBroker.start({ memory: true }));
    await runIdleReaders(() => broker.engine(), resources);
  },
  TEST_MS,
);

it(
  'reports under-replicated and offline partitions',
  async () => {
    const cluster = resources.add(await EmbeddedCluster.start({ nodes: 3, memory: true }));
    const engine = cluster.kafka();
    const server = await resources.console(engine);
    const node = cluster.nodes.find((id) => id !== cluster.controller)!;
    const topics = [
      { name: 'replicated', assignments: [cluster.nodes] },
      { name: 'single', assignments: [[node]] },
    ];
    (await engine.native().admin().topics.create(topics)).check();
    await cluster.stop(node);
    await eventually<Overview>(server, '/overview', ({ problems }) => {
      expect(problems).toMatchObject([
        { severity: 'critical', title: '1 partition is offline', detail: `In single. Broker ${node} is down.` },
        { severity: 'warning', kind: 'under-replicated-partitions', detail: expect.stringContaining('replicated') },
      ]);
    });
    await cluster.restart(node);
    await eventually<Overview>(server, '/overview', ({ problems }) => expect(problems).toEqual([]));
  },
  TEST_MS,
);

it(
  'does not list a broker as running that died while the groups were being read',
  async () => {
    const cluster = resources.add(await EmbeddedCluster.start({ nodes: 3, memory: true }));
    const engine = resources.add(cluster.kafka());
    await engine.start();
    const source = new KafkaInspector(engine.native(), true, {
      clock: nodeClock,
      signal: new AbortController().signal,
      timeoutMs: 8_000,
      pingTimeoutMs: 2_000,
    });
    const node = cluster.nodes.find((id) => id !== cluster.controller)!;
    jest.spyOn(source.admin.groups, 'list').mockImplementation(async () => {
      await source.admin.cluster.describe();
      await cluster.crash(node);
      await until('it is fenced', async () => (await source.admin.cluster.describe()).brokers.length === 2, WAIT_MS);
      throw new Error(`broker ${node} is unreachable`);
    });
    const { brokers } = await source.state({ offsets: () => false });
    expect(brokers.filter(({ address }) => address !== undefined)).toHaveLength(2);
  },
  TEST_MS,
);

it(
  'follows announcements after the broker has restarted without its data, and after their topic was deleted',
  async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const start = async () =>
      resources.add(await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://${address}` }));
    const announceAs = async (...services: string[]) => {
      const engine = kafka({ brokers: [address] });
      await engine.start();
      await announce(engine, ...services.map((service) => announcement(service, { intervalMs: WAIT_MS })));
      await engine.close();
    };
    const first = await start();
    await announceAs('a', 'b', 'c');
    const engine = kafka({ brokers: [address] });
    const server = await resources.console(engine);
    await eventually<Overview>(server, '/overview', (overview) =>
      expect(instancesOf(overview)).toEqual(['healthy', 3]),
    );
    await first.close();
    await start();
    await announceAs('d');
    await eventually<Overview>(server, '/overview', (overview) =>
      expect(instancesOf(overview)).toEqual(['healthy', 4]),
    );

    (await engine.native().admin().topics.delete([ANNOUNCEMENTS.channel])).check();
    await eventually<Overview>(server, '/overview', ({ status, unchecked }) => {
      expect([status, unchecked]).toEqual([
        'unknown',
        [{ area: 'Handlers', reason: expect.stringContaining('does not exist') }],
      ]);
    });
    expect(await engine.capabilities.listChannels()).toEqual([]);
    await announceAs('e');
    await eventually<Overview>(server, '/overview', (overview) =>
      expect(instancesOf(overview)).toEqual(['healthy', 5]),
    );
  },
  TEST_MS,
);

it(
  'says that handlers are unchecked while it may not read announcements',
  async () => {
    const set = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    };
    const broker = resources.add(await EmbeddedBroker.start({ memory: true, set }));
    const engine = kafka({ brokers: [broker.bootstrap] });
    const shop = resources.service('shop', engine);
    shop.subscribe(Orders, () => {});
    await shop.start();
    await engine.ensure([ANNOUNCEMENTS]);
    const resource = { resourceType: 'topic', resourceName: ANNOUNCEMENTS.channel, patternType: 'literal' } as const;
    const allow = async (operation: 'read' | 'write') => {
      const acl = { ...resource, principal: 'User:*', host: '*', operation, permission: 'allow' } as const;
      (await engine.native().admin().acls.create([acl])).check();
    };
    await allow('write');
    const server = await resources.console(kafka({ brokers: [broker.bootstrap] }));
    await eventually<Overview>(server, '/overview', ({ status, unchecked, topics }) => {
      expect([status, unchecked]).toEqual([
        'unknown',
        [{ area: 'Handlers', reason: expect.stringContaining('AUTHORIZATION') }],
      ]);
      expect(topics).toContainEqual(expect.objectContaining({ name: 'orders', readers: 1 }));
    });
    await allow('read');
    await eventually<Overview>(server, '/overview', (overview) =>
      expect(instancesOf(overview)).toEqual(['healthy', 1]),
    );
  },
  TEST_MS,
);

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  it(
    'reports a stopped failure hook, and a stopped subscriber of a queue',
    async () => {
      const { url } = resources.add(await startRedis());
      await runIdleReaders(() => redis({ url }), resources);
    },
    TEST_MS,
  );

  it(
    'shows problems, rates, calls and the map',
    async () => {
      const { url } = resources.add(await startRedis());
      await runOverviewScenario(() => redis({ url }), resources);
    },
    TEST_MS,
  );
});

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'on Apache Kafka', () => {
  it(
    'shows problems, rates, calls and the map',
    async () => {
      const { bootstrap } = resources.add(await startApacheKafka({ port: await freePortPair() }));
      await runOverviewScenario(() => kafka({ brokers: [bootstrap] }), resources);
    },
    TEST_MS,
  );
});
