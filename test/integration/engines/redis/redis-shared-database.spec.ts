import { describe, expect, it } from '@jest/globals';
import { call, text, topic, topicPattern } from '@trunkline/bus';
import type { RedisEngine } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import { describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { inspect } from '../inspect.js';
import { RedisFixture } from '../redis-fixture.js';

const INDEX = 'tl:{trunkline}:channels';
const ADD_SESSIONS = `for i = 1, 20000 do redis.call('SET', KEYS[1] .. i, 'x') end`;
const fixture = new RedisFixture();

const list = async (engine: RedisEngine) =>
  (await engine.capabilities.listChannels()).map(({ channel }) => channel).toSorted();

async function startSharedRedis(topology: string) {
  const isCluster = topology === 'a cluster';
  const servers = isCluster ? await startRedisCluster() : [await fixture.server()];
  if (isCluster) fixture.defer(() => Promise.all(servers.map((server) => server.close())));
  const options = isCluster ? { nodes: servers.map(({ port }) => `127.0.0.1:${port}`) } : { url: servers[0]!.url };
  const app = await fixture.engine(options);
  for (const tag of ['a', 'b', 'c']) await app.native().eval(ADD_SESSIONS, 1, `session:{${tag}}:`);
  const onAll = (...command: string[]) => servers.map((server) => server.cli(...command));
  const user = (username: string, ...rules: string[]) => {
    onAll('acl', 'setuser', username, 'on', '>secret', '&tl:*', '+@all', '-@dangerous', '+info', ...rules);
    return { ...options, username, password: 'secret' };
  };
  return {
    app,
    options,
    user,
    /** Like an earlier release, this user creates channels without adding them to the index. */
    unindexed: user('unindexed', '~tl:{[^t]*', '~tl:{trunkline.*'),
    /** The most `SCAN` commands that `action` causes on one node. */
    scansOf: async (action: () => Promise<unknown>) => {
      onAll('config', 'resetstat');
      await action();
      return Math.max(
        ...onAll('info', 'commandstats').map((stats) => Number(/_scan:calls=(\d+)/.exec(stats)?.[1] ?? 0)),
      );
    },
  };
}

describeUnless(whyLeftOut('redis-server'), "a Redis that holds other programs' keys", () => {
  describe.each(['one server', 'a cluster'])('on %s', (topology) => {
    it('is scanned once for all tools, which still see channels being created and deleted', async () => {
      const { app, options, unindexed, scansOf } = await startSharedRedis(topology);
      await (await fixture.engine(unindexed)).ensure([{ channel: 'earlier' }]);
      expect(await list(app)).toEqual(['earlier']);
      const creator = await fixture.engine(options);
      await creator.ensure([{ channel: 'deleted' }, { channel: 'orders' }]);
      await creator.close();
      await app.native().del('tl:{deleted}:about');
      const tool = await fixture.engine(options);
      const expected = [{ channel: 'earlier' }, { channel: 'orders' }];
      const scans = await scansOf(async () => {
        expect(await list(tool)).toEqual(['earlier', 'orders']);
        expect(await tool.overview()).toMatchObject(expected);
        expect((await inspect(tool)).topics.size).toBe(2);
      });
      expect(scans).toBe(1);
    });

    it('lists the new topics of a process that only announces them', async () => {
      const { app, unindexed } = await startSharedRedis(topology);
      const publisher = fixture.bus(unindexed);
      await list(app);
      await publisher.start();
      for (const name of ['orders.eu', 'orders.us']) {
        await publisher.publish(topic(name, text()), '');
        await until(`${name} is listed`, async () => (await list(app)).includes(name), 20_000);
      }
    });

    it('gives a pattern the new topics of a process that does not index them, but not its calls', async () => {
      const { options, unindexed } = await startSharedRedis(topology);
      const [subscriber, publisher] = [fixture.bus(options), fixture.bus(unindexed)];
      const received: string[] = [];
      subscriber.subscribe(topicPattern(/^orders\./, text(), { refreshMs: 100 }), (order) => void received.push(order));
      await subscriber.start();
      await publisher.start();
      for (const region of ['eu', 'us']) {
        await publisher.respond(call(`orders.${region}-price`, { request: text(), reply: text() }), () => '').ready();
        await publisher.publish(topic(`orders.${region}`, text()), region);
        await until(`the order from ${region}`, () => received.includes(region), 20_000);
      }
      expect(subscriber.health().lanes.map(({ channel }) => channel)).toEqual(['orders.eu', 'orders.us']);
      expect(fixture.warnings).not.toContain(INDEX);
    });
  });

  it('shows an unannounced channel by name immediately, and in lists after an hour or without the index', async () => {
    const { app, options, unindexed } = await startSharedRedis('one server');
    const earlier = await fixture.engine(unindexed);
    await app.ensure([{ channel: 'a' }]);
    await list(app);
    await earlier.ensure([{ channel: 'b' }]);
    expect(await app.overview(['b', 'missing'])).toMatchObject([{ channel: 'b' }]);
    const clock = { ...nodeClock, nowMs: () => nodeClock.nowMs() + 3_600_000 };
    expect(await list(await fixture.engine({ ...options, clock }))).toEqual(['a', 'b']);
    await earlier.ensure([{ channel: 'c' }]);
    await app.native().del(INDEX);
    await app.ensure([{ channel: 'd' }]);
    expect(await list(await fixture.engine(options))).toEqual(['a', 'b', 'c', 'd']);
  });

  it.each(['%R~tl:*', '~tl:{orders[}/]*'])('is scanned once by a user with only %s', async (rule) => {
    const { app, user, scansOf } = await startSharedRedis('one server');
    await app.ensure([{ channel: 'orders' }]);
    const tool = await fixture.engine(user('tool', rule));
    await list(tool);
    expect(await scansOf(async () => expect(await list(tool)).toEqual(['orders']))).toBe(0);
  });
});
