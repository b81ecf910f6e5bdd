import { expect, it } from '@jest/globals';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { describeOutages } from '../../../outages.js';
import { RedisFixture, collect } from '../../redis-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'on Redis', () =>
  describeOutages(async () => {
    const server = await startRedis();
    return {
      address: `127.0.0.1:${server.port}`,
      engine: () => redis({ url: server.url, requestTimeoutMs: 1_000, deliveryTimeoutMs: 3_000 }),
      kill: () => server.kill(),
      start: () => server.start(),
      close: () => server.close(),
    };
  }),
);

describeUnless(whyLeftOut('redis-server'), 'on a Redis Cluster', () => {
  const fixture = new RedisFixture();

  it('names the node that is unreachable, and logs its return', async () => {
    const nodes = await startRedisCluster();
    for (const node of nodes) fixture.defer(() => node.close());
    const engine = await fixture.engine({ nodes: nodes.map(({ port }) => `127.0.0.1:${port}`) });
    await engine.ensure([{ channel: 'prices', partitions: 12 }]);
    await collect(engine, 'prices', { kind: 'broadcast' });
    const victim = nodes[2]!;
    const logged = (level: 'warn' | 'info') =>
      fixture.logger.messages(level).filter((line) => line.startsWith(`Redis node 127.0.0.1:${victim.port} `));

    await victim.kill();
    await until('the outage is logged', () => logged('warn').length > 0);
    await victim.start();
    await until('the recovery is logged', () => logged('info').length > 0);
    expect(logged('warn')).toEqual([expect.stringMatching(/is unreachable: .*(ECONN|EPIPE)/)]);
    expect(logged('info')).toEqual([expect.stringContaining('is reachable again')]);
  });
});
