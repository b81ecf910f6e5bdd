import { afterEach, describe, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { CreateTopics, Metadata } from '@trunkline/kafka-protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

const IDS = [1, 2, 3];
let cluster: TestCluster;
afterEach(() => cluster.stop());

describe('a node that returns before its peers', () => {
  const TIMEOUT_MS = 8_000;

  it.each([
    ['a voter', 1],
    ['a broker', 4],
  ])(
    'says that it waits, and gives up after the time that its error names (%s)',
    async (_, id) => {
      const warnings: string[] = [];
      const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text), child: () => logger };
      const config: Record<string, string> = {};
      cluster = await startTestCluster({ nodes: 4, voters: 3, config, logger: () => logger });
      await Promise.all([...IDS, 4].map((each) => cluster.crash(each)));
      config['initial.broker.registration.timeout.ms'] = `${TIMEOUT_MS}`;
      warnings.length = 0;

      const startedMs = performance.now();
      await expect(cluster.restart(id)).rejects.toThrow(`within ${TIMEOUT_MS} ms`);
      expect(Math.floor((performance.now() - startedMs) / TIMEOUT_MS)).toBe(1);
      expect(warnings).toContainEqual(expect.stringContaining('a majority of the voters'));
    },
    60_000,
  );
});

describe('while the names of nodes lead to other nodes', () => {
  /** Nodes that start from now on reach `wrong[id]` instead of node `id`, until the result's `isStale` is cleared. */
  function misdirect(wrong: Record<number, number>) {
    const ports = cluster.bootstrap.map((address) => Number(address.split(':')[1]));
    const names = { isStale: true, wrongConnections: 0 };
    const networkOf = cluster.network.of.bind(cluster.network);
    cluster.network.of = (node) => ({
      ...networkOf(node),
      connect: async (address, timeoutMs) => {
        const id = names.isStale && 'port' in address ? wrong[ports.indexOf(address.port) + 1] : undefined;
        const link = await networkOf(node).connect(id ? { ...address, port: ports[id - 1]! } : address, timeoutMs);
        if (id) names.wrongConnections += 1;
        return link;
      },
    });
    return names;
  }

  async function start() {
    cluster = await startTestCluster({ nodes: 3, voters: 3 });
    const topic = { name: 'orders', numPartitions: 6, replicationFactor: 3, assignments: [], configs: [] };
    await cluster.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  }

  async function areAllInSync() {
    if (cluster.running.length < 3) return false;
    const { topics } = await cluster.send(1, Metadata, 12, { topics: [{ name: 'orders' }] });
    return topics[0]!.partitions.filter(({ isrNodes }) => isrNodes.length === 3).length === 6;
  }

  it('a restarted cluster recovers once they are right again', async () => {
    await start();
    await Promise.all(IDS.map((id) => cluster.crash(id)));
    const names = misdirect({ 1: 2, 2: 3, 3: 1 });
    const starts = Promise.allSettled(IDS.map((id) => cluster.restart(id)));
    await until('the nodes keep resolving the names', () => names.wrongConnections > 50, 20_000);
    names.isStale = false;
    await until('all replicas are in sync', areAllInSync, 20_000);
    await starts;
  }, 60_000);

  it('a follower that fetched from the wrong broker catches up once they are right again', async () => {
    await start();
    const { leaderId } = cluster.node(1).broker.components.metadata.role;
    const [restarted, misnamed] = IDS.filter((id) => id !== leaderId) as [number, number];
    await cluster.stopNode(restarted);
    const names = misdirect({ [misnamed]: leaderId });
    await cluster.restart(restarted);
    await until('it keeps resolving the name', () => names.wrongConnections > 10, 20_000);
    expect(await areAllInSync()).toBe(false);
    names.isStale = false;
    await until('all replicas are in sync', areAllInSync, 20_000);
  }, 60_000);
});
