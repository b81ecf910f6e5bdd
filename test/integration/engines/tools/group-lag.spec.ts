// The CLI, the console and the metric agree on the lag of a subscriber's group.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, RetryLater, json, topic } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { KafkaClient, groupLags } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { GroupSummary, Listing } from '../../../../libs/console/src/cluster/api-types.js';
import { startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 30_000;

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

describe('the lag on the broker', () => lagCases(startBroker, true));
describeUnless(whyLeftOut('redis-server'), 'the lag on Redis', () => lagCases(startRedis, false));

function lagCases(startServer: typeof startBroker, isBroker: boolean) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let bus: Bus;
  const cli = new TestCli(() => server.url);
  const connect = () => (isBroker ? kafka({ brokers: [server.url] }) : redis({ url: server.url }));
  const admin = () => bus.native(KafkaClient).admin();

  beforeAll(async () => {
    server = await startServer();
    bus = await startBus(connect(), { service: 'billing' });
  });

  afterAll(async () => {
    await bus?.close();
    await server?.close();
  });

  async function expectLag(channel: string, lag: number) {
    const group = `${channel}.billing`;
    const lagOf = busInternals(bus).connection.engine.capabilities.lag;
    await until(`the metric's source reports ${lag}`, async () => (await lagOf(channel, group)) === lag, WAIT_MS);
    const api = await startTestConsole({ engine: connect() });
    const { items } = await api.get<Listing<GroupSummary>>(`/cluster/groups?q=${group}`).finally(() => api.close());
    expect(items).toMatchObject([{ name: group, lag }]);
    if (isBroker) expect((await cli.json('groups', 'list'))[0]).toContainEqual(expect.objectContaining({ group, lag }));
  }

  async function subscribe(name: string, handle: (id: number) => void = () => {}) {
    const events = topic(name, json<number>(), { partitions: 1 });
    const handler = bus.subscribe(events, handle);
    await handler.ready();
    const publish = (count: number, keys = count) =>
      Promise.all([...Array(count).keys()].map((id) => bus.publish(events, id, { key: `${id % keys}` })));
    return { handler, publish };
  }

  const postponeFirst = (id: number) => {
    if (id === 0) throw new RetryLater(600_000);
  };

  it('leaves out the events that have finished after a waiting one', async () => {
    await (await subscribe('invoices', postponeFirst)).publish(500);
    await expectLag('invoices', 1);
    if (!isBroker) return;
    const partition = { topic: 'invoices', partition: 0, committed: 0, end: 500 };
    const [described] = await cli.json('groups', 'describe', 'invoices.billing');
    expect(described).toHaveProperty('partitions', [{ ...partition, lag: 1 }]);
    const lags = await groupLags(admin(), [{ groupId: 'invoices.billing', type: 'classic' }]);
    expect(lags.get('invoices.billing')).toEqual([{ ...partition, lag: 500 }]);
  });

  it('counts the events of a blocked key', async () => {
    await (await subscribe('receipts', postponeFirst)).publish(6_000, 2);
    await expectLag('receipts', 3_000);
  });

  it('counts the events of a group that has not handled any', async () => {
    const { handler, publish } = await subscribe('refunds');
    handler.pause();
    await publish(5);
    await expectLag('refunds', 5);
  });

  if (!isBroker) return;

  it('counts a partition without a commit, and leaves out deleted events', async () => {
    const { handler, publish } = await subscribe('orders');
    await publish(1);
    await expectLag('orders', 0);
    await handler.close();
    await publish(9);
    (await admin().topics.deleteRecords([{ topic: 'orders', partition: 0, before: 6 }])).check();
    await expectLag('orders', 4);
    (await admin().topics.createPartitions([{ topic: 'orders', total: 2 }])).check();
    await bus.native(KafkaClient).cluster.refresh(['orders']);
    await busInternals(bus).connection.engine.publish([
      { channel: 'orders', partition: 1, value: null, headers: new Map() },
    ]);
    await expectLag('orders', 5);
  });
}
