import { expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { describeUnless, freePort, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { RedisFixture } from '../redis-fixture.js';
import { Endpoint } from './outages/endpoint.js';

const WAIT_MS = 30_000;
const NAMES = Array.from({ length: 30 }, (_, index) => `queue-${index}`);

describeUnless(whyLeftOut('redis-server'), 'a sharded Redis that is given as url', () => {
  const fixture = new RedisFixture();

  async function oneShard() {
    const server = await fixture.server('--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`);
    server.cli('cluster', 'addslotsrange', '0', '16383');
    await until('the cluster is up', () => server.cli('cluster', 'info').includes('cluster_state:ok'), WAIT_MS);
    return server;
  }

  /** Like a managed service with a proxy, this looks like one server but rejects a command with keys in several slots. */
  async function hiddenShards() {
    const endpoint = new Endpoint((await oneShard()).port);
    endpoint.rewriteReply = (reply) =>
      reply.replace('_mode:cluster', '_mode:proxied').replace('cluster_enabled:1', 'cluster_enabled:0');
    await endpoint.listen();
    fixture.defer(() => endpoint.close());
    return endpoint;
  }

  it.each([
    ['hidden shards', hiddenShards, true],
    ['hidden shards', hiddenShards, false],
    ['a cluster of one shard', oneShard, true],
  ])('runs dozens of queues on %s (%#)', async (_, start, jobStore) => {
    const { url } = await start();
    const queues = NAMES.map((name) => queue(name, json<string>(), { priorities: true }));
    const [sender, ...workers] = [1, 2, 3].map(() => fixture.bus({ url, jobStore }));
    const ran: string[] = [];
    await sender!.start();
    await Promise.all(queues.map((each) => sender!.enqueue(each, each.name)));
    for (const bus of workers) for (const each of queues) bus.work(each, (name) => void ran.push(name));
    await Promise.all(workers.map((bus) => bus.start()));
    await Promise.all(queues.map((each) => sender!.enqueue(each, each.name, { delayMs: 100 })));
    await until('all jobs have run', () => ran.length >= 2 * NAMES.length, WAIT_MS);
    expect({ ran: ran.toSorted(), warnings: fixture.warnings }).toEqual({
      ran: [...NAMES, ...NAMES].toSorted(),
      warnings: '',
    });
  });

  it('lists the queues on hidden shards, and finds their leftovers', async () => {
    const engine = await fixture.engine({ url: (await hiddenShards()).url });
    const { admin, jobs } = engine.capabilities;
    for (const channel of ['a', 'b']) await jobs!.open({ channel, isWork: true });
    expect((await admin.workChannels!()).map(({ channel }) => channel).toSorted()).toEqual(['a', 'b']);
    expect(await jobs!.moves.hasLeftovers!(['a', 'b'])).toBe(false);
    await engine.ensure([{ channel: 'b.high', isWork: true }]);
    expect(await jobs!.moves.hasLeftovers!(['a', 'b'])).toBe(true);
  });

  it('rejects one address of a cluster of three shards, with remedies that work', async () => {
    const servers = await startRedisCluster();
    fixture.defer(() => Promise.all(servers.map((server) => server.close())));
    const { url, port } = servers[0]!;
    await expect(fixture.bus({ url }).start()).rejects.toMatchObject({
      code: 'ENGINE_REFUSED',
      message: expect.stringContaining(`3 shards; use redis({ nodes: ['127.0.0.1:${port}'] })`),
    });
    const bus = fixture.bus({ nodes: [`127.0.0.1:${port}`] });
    await bus.start();
    await bus.enqueue(queue('orders', json()), 1);
    const list = (brokers: string) => new TestCli(() => brokers).run(['queues', 'list']);
    expect(await list(url)).toMatchObject({ code: 1, stderr: expect.stringContaining('list two addresses') });
    expect(await list(`${url},${url}`)).toMatchObject({ code: 0, stdout: expect.stringContaining('orders') });
  });
});
