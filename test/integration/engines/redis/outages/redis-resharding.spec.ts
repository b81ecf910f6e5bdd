import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  type RedisServer,
  describeUnless,
  freePort,
  startRedisCluster,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { Connection } from '../../../../../libs/engine-redis/src/connection/connection.js';
import { redisSettings } from '../../../../../libs/engine-redis/src/options.js';
import { workerScript } from '../../../../../libs/engine-redis/src/script.js';
import { RedisFixture, publish } from '../../redis-fixture.js';
import { MixedWorkload } from '../redis-mixed-workload.js';

describeUnless(whyLeftOut('redis-server'), 'a Redis Cluster of three masters', () => {
  const fixture = new RedisFixture();
  let servers: readonly RedisServer[];
  let nodes: string[];

  beforeAll(async () => {
    servers = await startRedisCluster();
    nodes = servers.map(({ port }) => `127.0.0.1:${port}`);
    for (const server of servers) {
      server.cli('config', 'set', 'appendonly', 'no', 'cluster-node-timeout', '15000');
    }
  });
  afterAll(() => Promise.all(servers.map((server) => server.close())));

  async function run({ port }: RedisServer, ...words: readonly string[]): Promise<string> {
    return (await promisify(execFile)('redis-cli', ['-p', String(port), ...words])).stdout.trim();
  }

  /** Starts to move a key's slot, as `redis-cli --cluster reshard` does. Resolves with a function that completes it. */
  async function startMove(key: string): Promise<() => Promise<void>> {
    const slot = await run(servers[0]!, 'cluster', 'keyslot', key);
    const counts = await Promise.all(servers.map((server) => run(server, 'cluster', 'countkeysinslot', slot)));
    const at = counts.findIndex((count) => count !== '0');
    const [from, to, other] = [0, 1, 2].map((step) => servers[(at + step) % 3]!) as [
      RedisServer,
      RedisServer,
      RedisServer,
    ];
    const [fromId, toId] = await Promise.all([run(from, 'cluster', 'myid'), run(to, 'cluster', 'myid')]);
    await run(to, 'cluster', 'setslot', slot, 'importing', fromId);
    await run(from, 'cluster', 'setslot', slot, 'migrating', toId);
    return async () => {
      for (let keys; (keys = await run(from, 'cluster', 'getkeysinslot', slot, '3')) !== '';) {
        await run(from, 'migrate', '127.0.0.1', String(to.port), '', '0', '5000', 'keys', ...keys.split('\n'));
      }
      for (const server of [to, from, other]) await run(server, 'cluster', 'setslot', slot, 'node', toId);
    };
  }

  it('runs no part of a script while its slot is moving, even if all declared keys exist', async () => {
    const connection = new Connection(redisSettings({ nodes }), 'test');
    await connection.open();
    fixture.defer(() => connection.close());
    const key = 'tl:{rotation}:ready';
    const rotate = workerScript(`return redis.call('RPUSH', KEYS[#KEYS], redis.call('LPOP', KEYS[1]))`);
    await connection.command('rpush', [key, 'job']);
    const complete = await startMove(key);
    const outcome = await connection.run(rotate, [key], []).catch((reason: unknown) => reason);
    await complete();
    expect(await connection.command('lrange', [key, 0, -1])).toEqual(['job']);
    expect(outcome).toMatchObject({ code: 'ENGINE_UNAVAILABLE', retriable: true });
    expect(await connection.run(rotate, [key], [])).toBe(1);
  });

  it.each([true, false])('loses and reorders nothing while slots move, with jobStore: %s', async (jobStore) => {
    const prefix = `store-${jobStore}`;
    const workload = new MixedWorkload(8);
    const buses = [0, 1].map(() => fixture.bus({ nodes, jobStore, prefix }));
    for (const bus of buses) workload.handle(bus);
    await Promise.all(buses.map((bus) => bus.start()));
    await workload.sendRound(buses[0]!);
    const reasons = new Set<string>();
    for (const tag of ['shop0.orders/0', 'shop0.orders/1', 'shop0.orders', 'shop1.mail/0', 'shop2.reports/0']) {
      const complete = await startMove(`{${tag}}`);
      await Promise.all([workload.sendRound(buses[0]!), complete()]);
      for (const bus of buses) for (const { reason = '' } of bus.health().lanes) reasons.add(reason);
    }
    await workload.sendRound(buses[1]!);
    await until('every message has run', () => workload.isComplete);
    await until('health is up', () => buses.every((bus) => bus.health().status === 'up'));
    expect(workload.actual).toEqual(workload.expected);
    expect([...reasons, fixture.warnings].join('\n')).not.toContain('ENGINE_REFUSED');
  });

  it('does not start while any master may evict keys', async () => {
    servers[2]!.cli('config', 'set', 'maxmemory-policy', 'allkeys-lru', 'maxmemory', '1gb');
    fixture.defer(() => servers[2]!.cli('config', 'set', 'maxmemory', '0'));
    await expect(fixture.engine({ nodes })).rejects.toThrow(`${nodes[2]} has maxmemory-policy allkeys-lru`);
  });

  it('names a master that may evict keys once, when it is added after the start', async () => {
    const engine = await fixture.engine({ nodes });
    const cluster = ['--cluster-enabled', 'yes', '--cluster-port', String(await freePort())];
    const added = await fixture.server(...cluster, '--maxmemory-policy', 'volatile-lru', '--maxmemory', '1gb');
    const all = [added, ...servers];
    for (const server of servers) await run(server, 'cluster', 'meet', '127.0.0.1', String(added.port), cluster[3]!);
    const id = await run(added, 'cluster', 'myid');
    await until('every node knows the new one', () => all.every((each) => each.cli('cluster', 'nodes').includes(id)));
    await until('the new node is ready', () => added.cli('cluster', 'info').includes('cluster_state:ok'));
    const slot = await run(added, 'cluster', 'keyslot', '{added/0}');
    await run(added, 'cluster', 'setslot', slot, 'importing', await run(servers[0]!, 'cluster', 'myid'));
    for (const server of all) await run(server, 'cluster', 'setslot', slot, 'node', id);
    await engine.ensure([{ channel: 'added' }]);
    await publish(engine, 'added', ['message']);
    const errors = () => fixture.logger.messages('error').filter((line) => line.includes('volatile-lru'));
    await until('the error', () => errors().length > 0);
    expect(errors()).toEqual([expect.stringContaining(`127.0.0.1:${added.port}`)]);
  });
});
