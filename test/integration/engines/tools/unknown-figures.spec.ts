// What the CLI and the console cannot read is unknown. It is never reported as zero, or left out of a list.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Reject, cron, json, queue, topic } from '@trunkline/bus';
import { EmbeddedBroker, EmbeddedCluster } from '@trunkline/engine-embedded';
import { until } from '@trunkline/test-support';
import { Registry } from 'prom-client';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { ClusterSummary, GroupSummary, Listing } from '../../../../libs/console/src/cluster/api-types.js';
import type { DeadLetterCount } from '../../../../libs/console/src/dead-letters/api-types.js';
import type { Overview } from '../../../../libs/console/src/overview/api-types.js';
import type { QueueList } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startTestConsole } from '../../../../libs/console/test/console-client.js';
import { Resources, WAIT_MS, eventually } from '../../../../libs/console/test/overview-scenario.js';

const [Lost, Kept] = [queue('lost', json(), { partitions: 1 }), queue('kept', json(), { partitions: 1 })];
const Orders = topic('orders', json(), { partitions: 2 });

const resources = new Resources();
const registry = new Registry();
let api: TestConsole;
let cli: TestCli;
let crashSecond: () => Promise<unknown>;
afterAll(() => resources.close(), WAIT_MS);

// The queue `lost`, its dead letters and one partition of `orders` are on a broker that is stopped.
beforeAll(async () => {
  const cluster = resources.add(await EmbeddedCluster.start({ nodes: 3, memory: true }));
  const [node, other] = cluster.nodes.filter((id) => id !== cluster.controller) as [number, number];
  const engine = cluster.kafka();
  const bus = resources.service('shop', engine);
  await bus.start();
  const topics = [
    { name: 'lost', assignments: [[node]] },
    { name: 'lost.workers.dead', assignments: [[node]] },
    { name: 'orders', assignments: [[node], [other]] },
  ];
  (await engine.native().admin().topics.create(topics)).check();
  const reject = () => Promise.reject(new Reject('invalid'));
  const handlers = [Lost, Kept].map((each) => bus.work(each, reject, { order: 'partition' }));
  await Promise.all([...handlers, bus.subscribe(Orders, () => {})].map((handler) => handler.ready()));
  await Promise.all([bus.enqueue(Lost, 1), bus.enqueue(Kept, 1), ...[1, 2, 3, 4].map((id) => bus.publish(Orders, id))]);
  await until('both jobs have failed', () => bus.health().lanes.filter((lane) => lane.deadLettered === 1).length === 2);
  await bus.drain(5_000);
  await cluster.stop(node);
  crashSecond = () => cluster.crash(other);
  cli = new TestCli(() => cluster.bootstrap);
  api = resources.add(await startTestConsole({ engine: cluster.kafka(), registries: [registry] }));
  await until('the groups can be read', async () => (await api.request('/queues')).ok, WAIT_MS);
}, 2 * WAIT_MS);

it('has no count for the dead letters of an offline partition in the console', async () => {
  expect(await api.get('/dead-letters')).toEqual([
    expect.objectContaining({ group: 'kept.workers', open: 1 }),
    { group: 'lost.workers', isEstimate: false },
  ]);
  const { totals, unchecked } = await api.get<Overview>('/overview');
  expect([totals.deadLetters, totals.waitingJobs]).toEqual([undefined, undefined]);
  expect(unchecked.map(({ area }) => area)).toEqual(expect.arrayContaining(['Dead letters', 'Queues', 'Groups']));
});

it('has no backlog or lag for an offline partition in the console', async () => {
  const { queues } = await api.get<QueueList>('/queues');
  expect(queues.map(({ name, unfinished, deadLetters }) => [name, unfinished, deadLetters])).toEqual([
    ['kept', 0, 1],
    ['lost', undefined, undefined],
  ]);
  const { items } = await api.get<Listing<GroupSummary>>('/cluster/groups?q=orders');
  expect(items.map(({ lag, error }) => [lag, error])).toEqual([[undefined, 'orders/0 is offline or does not respond']]);
});

it('exports no metric for a figure that is unknown', async () => {
  const lines = (await registry.metrics()).match(/^trunkline_console_(up|open_dead|queue_backlog|group_lag).*/gm);
  expect(lines?.toSorted()).toEqual([
    'trunkline_console_open_dead_letters{messaging_consumer_group_name="kept.workers"} 1',
    'trunkline_console_open_dead_letters{messaging_consumer_group_name="orders.shop"} 0',
    'trunkline_console_queue_backlog_jobs{messaging_destination_name="kept"} 0',
    'trunkline_console_up 0',
  ]);
});

it.each([
  ['dead list', { group: 'kept.workers', letters: 1, redriven: 0 }, { group: 'lost.workers' }],
  [
    'queues list',
    { queue: 'kept', open: 0, sharing: 'partitions', workers: 0, delayed: 0, paused: false, dead: 1 },
    { queue: 'lost', sharing: 'partitions', workers: 0, delayed: 0, paused: false },
  ],
  [
    'groups list',
    { group: 'kept.workers', type: 'classic', state: 'Empty', lag: 0 },
    { group: 'orders.shop', type: 'classic', state: 'Empty' },
  ],
])('prints what "%s" could read, and fails', async (command, known, unknown) => {
  const { stdout, stderr, code } = await cli.run([...command.split(' '), '--output', 'json', '--timeout', '5s']);
  expect(JSON.parse(stdout)).toEqual(expect.arrayContaining([known, unknown]));
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining('is offline') });
});

it(
  'shows no zero in the console while two of three brokers are down',
  async () => {
    await crashSecond();
    await eventually<ClusterSummary>(api, '/cluster', ({ brokers, groups }) => {
      expect(brokers.filter(({ address }) => address !== undefined)).toHaveLength(1);
      expect(groups).toBeUndefined();
    });
    await eventually<DeadLetterCount[]>(api, '/dead-letters', (counts) => {
      expect(counts.map(({ group }) => group)).toEqual(expect.arrayContaining(['kept.workers', 'lost.workers']));
      expect(counts.map(({ open }) => open)).not.toContain(0);
    });
    expect((await api.request('/cluster/groups')).status).toBe(503);
    const { totals } = await api.get<Overview>('/overview');
    expect([totals.deadLetters, totals.waitingJobs]).toEqual([undefined, undefined]);
  },
  2 * WAIT_MS,
);

it(
  'lists the schedules for a user who may not read the announcements',
  async () => {
    const set = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    };
    const broker = resources.add(
      await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0', set }),
    );
    const engine = broker.engine();
    const bus = resources.service('shop', engine);
    await bus.start();
    await bus.schedule('yearly', cron('0 3 1 1 *'), () => {}).ready();
    const channel = 'trunkline.announcements';
    const isAnnounced = async () => (await engine.capabilities.admin.offsetRanges(channel)).some(({ end }) => end > 0);
    await until('the service has announced itself', isAnnounced);
    const subject = { principal: 'User:ANONYMOUS', host: '*', permission: 'allow', patternType: 'literal' } as const;
    const { acls } = engine.native().admin();
    const acl = { ...subject, operation: 'write', resourceType: 'topic', resourceName: channel } as const;
    (await acls.create([acl])).check();
    await until('the ACL is enforced', async () => (await acls.describe(acl)).length === 1);
    const [listed] = await new TestCli(() => broker.bootstrap).json('schedules', 'list');
    expect(listed).toMatchObject([{ schedule: 'shop.yearly' }]);
  },
  WAIT_MS,
);
