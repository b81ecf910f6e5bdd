// The health of a sender when a connection or one of several servers fails. health-table.spec.ts has the plain outages.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { Bus, type BusEngine, text, topic } from '@trunkline/bus';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import type { Link, Network } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, startRedisCluster, startTestCluster, whyLeftOut } from '@trunkline/test-support';
import { waitFor } from '../../health/scene.js';
import { startServer } from '../../health/servers.js';

const Orders = topic('orders', text(), { partitions: 12 });

type Defer = (cleanup: () => unknown) => void;

/** The tests run concurrently, so each has its own cleanups. */
function test(name: string, run: (defer: Defer) => Promise<void>): void {
  it.concurrent(name, async () => {
    const cleanups: (() => unknown)[] = [];
    try {
      await run((cleanup) => cleanups.push(cleanup));
    } finally {
      for (const cleanup of cleanups.toReversed()) await cleanup();
    }
  });
}

/** Without announcements, only the test sends. */
async function startSender(engine: BusEngine, defer: Defer) {
  const bus = new Bus({ service: 'api', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  defer(() => bus.close());
  await bus.start();
  const sendToAll = () =>
    Promise.all(Array.from({ length: 100 }, (_, key) => bus.publish(Orders, 'order', { key: String(key) })));
  await sendToAll();
  const becomes = (status: string) =>
    waitFor(`health is ${status}`, () => bus.health().status === status && bus.health());
  const staysUp = async (durationMs: number) => {
    for (const untilMs = performance.now() + durationMs; performance.now() < untilMs; await sleep(1))
      expect(bus.health().reason).toBeUndefined();
  };
  return { sendToAll, becomes, staysUp };
}

/** Counts the connection attempts, and refuses those to the ports in `refused`. */
function filtered(inner: Network) {
  const links: { port: number; link: Link }[] = [];
  const refused = new Set<number>();
  const counts = { attempts: 0 };
  const network: Network = {
    listen: (...args) => inner.listen(...args),
    async connect(address, timeoutMs) {
      const port = 'port' in address ? address.port : 0;
      counts.attempts += 1;
      if (refused.has(port)) throw Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
      const link = await inner.connect(address, timeoutMs);
      links.push({ port, link });
      return link;
    },
  };
  const cut = (port: number) => {
    refused.add(port);
    for (const each of links) if (each.port === port) each.link.destroy();
  };
  return { network, counts, cut, restore: () => refused.clear() };
}

async function startThreeBrokers(defer: Defer) {
  const cluster = await startTestCluster({ nodes: 3, voters: 3, hasDefaultReplication: true });
  defer(() => cluster.stop());
  const link = filtered(cluster.network.of('client'));
  const engine = new KafkaEngine({ brokers: [...cluster.bootstrap] }, { network: link.network });
  const cut = (nodeId: number) => link.cut(Number(cluster.bootstrap[nodeId - 1]!.split(':')[1]));
  return { cluster, engine, ...link, cut, ...(await startSender(engine, defer)) };
}

test('a sender is up once other brokers have taken over from a dead one, and stops probing it', async (defer) => {
  const { cluster, counts, cut, sendToAll, becomes, staysUp } = await startThreeBrokers(defer);
  cut(3); // A failover alone may end before the sender has noticed.
  const sent = sendToAll();
  expect((await becomes('down')).reason).toMatch(/^broker 3 at \S+ is unreachable: .*ECONNREFUSED/);
  await cluster.crash(3);
  await sent;
  await becomes('up');
  await waitFor('no more attempts to connect', async () => {
    const { attempts } = counts;
    await staysUp(3_000);
    return counts.attempts === attempts;
  });
});

test('a sender names each leader that it cannot reach', async (defer) => {
  const { engine, cut, restore, sendToAll } = await startThreeBrokers(defer);
  for (const nodeId of [2, 3]) cut(nodeId);
  const sent = sendToAll();
  const isNamed = (nodeId: number) => engine.capabilities.whyUnreachable?.()?.includes(`broker ${nodeId} at`) === true;
  await waitFor('both brokers in the reason', () => isNamed(2) && isNamed(3));
  restore();
  await sent;
});

test('a sender is down while only it cannot reach a leader', async (defer) => {
  const { cut, restore, sendToAll, becomes } = await startThreeBrokers(defer);
  cut(2);
  const sent = sendToAll();
  expect((await becomes('down')).reason).toMatch(/^broker 2 at \S+ is unreachable/);
  restore();
  await becomes('up');
  await sent;
});

test('a sender is up again when a broker returns that it has stopped sending to', async (defer) => {
  const { engine, cut, restore, becomes } = await startThreeBrokers(defer);
  cut(2);
  await expect(engine.native().cluster.features(2, { connectionName: 'once', timeoutMs: 500 })).rejects.toThrow(
    'broker 2',
  );
  await becomes('down');
  restore();
  await becomes('up');
});

test('a sender is down while its network drops all packets', async (defer) => {
  const { cluster, sendToAll, becomes } = await startThreeBrokers(defer);
  for (const node of [1, 2, 3]) cluster.network.partition('client', String(node));
  const sent = sendToAll();
  expect((await becomes('down')).reason).toContain('is unreachable');
  cluster.heal();
  await becomes('up');
  await sent;
});

test('a sender stays up when the broker closes its idle connections', async (defer) => {
  const server = await startServer('broker', { 'connections.max.idle.ms': '1000' });
  defer(() => server.close());
  const { network, counts } = filtered(new NodeNetwork());
  const { sendToAll, staysUp } = await startSender(new KafkaEngine({ brokers: [server.address] }, { network }), defer);
  const { attempts } = counts;
  await staysUp(4_000);
  await sendToAll();
  expect(counts.attempts).toBeGreaterThan(attempts);
});

test('a sender that has closed its idle connections stays up, and opens none', async (defer) => {
  const server = await startServer('broker');
  defer(() => server.close());
  const { network, counts } = filtered(new NodeNetwork());
  const engine = new KafkaEngine({ brokers: [server.address], connectionsMaxIdleMs: 1_000 }, { network });
  const { staysUp } = await startSender(engine, defer);
  await staysUp(1_000);
  const { attempts } = counts;
  await staysUp(3_000);
  expect(counts.attempts).toBe(attempts);
});

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  async function startCluster(replicasEach: number, defer: Defer) {
    const nodes = await startRedisCluster(replicasEach, '--repl-diskless-sync-delay', '0');
    for (const node of nodes) defer(() => node.close());
    const replicas = nodes.slice(3);
    await waitFor('the replicas are ready', () =>
      replicas.every((node) => node.cli('info').includes('master_link_status:up')),
    );
    const engine = redis({ nodes: nodes.map(({ port }) => `127.0.0.1:${port}`) });
    return { node: nodes[1]!, ...(await startSender(engine, defer)) };
  }

  test('a sender stays up when Redis closes its idle connections', async (defer) => {
    const server = await startRedis('--timeout', '1');
    defer(() => server.close());
    const { staysUp } = await startSender(redis({ url: server.url }), defer);
    const accepted = () => Number(/total_connections_received:(\d+)/.exec(server.cli('info', 'stats'))![1]);
    const before = accepted();
    await staysUp(4_000);
    expect(accepted()).toBeGreaterThan(before + 1);
  });

  test("a sender is up after the failover of a cluster's node", async (defer) => {
    const { node, sendToAll, becomes, staysUp } = await startCluster(1, defer);
    await node.kill();
    await sendToAll();
    await becomes('up');
    await staysUp(3_000);
  });

  test("a sender is down while a cluster's node without a replica is dead", async (defer) => {
    const { node, sendToAll, becomes } = await startCluster(0, defer);
    await node.kill();
    const sent = sendToAll();
    expect((await becomes('down')).reason).toMatch(new RegExp(`127.0.0.1:${node.port} is unreachable: .*ECONNREFUSED`));
    await node.start();
    await becomes('up');
    await sent;
  });
});
