import { expect, it } from '@jest/globals';
import type { RedisOptions } from '@trunkline/engine-redis';
import { utf8 } from '@trunkline/kernel';
import {
  ManualClock,
  type RedisServer,
  describeUnless,
  startRedisCluster,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { RedisFixture, collect, numbered, publish } from '../redis-fixture.js';

const GROUP = { kind: 'group', group: 'billing' } as const;
const BROADCAST = { kind: 'broadcast' } as const;
const MEMBERS = 'tl:{orders}:members:billing';
const LEASE = 'tl:{orders/0}:lease:billing';

/** How often the servers have run a command since their statistics were reset, also within scripts. */
function callsOf(command: string, ...servers: readonly RedisServer[]): number {
  const pattern = new RegExp(`cmdstat_${command}:calls=(\\d+)`);
  return servers.reduce((sum, server) => sum + Number(pattern.exec(server.cli('info', 'commandstats'))?.[1] ?? 0), 0);
}

describeUnless(whyLeftOut('redis-server'), 'an idle process on Redis', () => {
  const fixture = new RedisFixture();

  /** Starts an engine whose timers run only in `pass`. */
  async function start(options: RedisOptions, channels: readonly string[], partitions = 4) {
    const clock = new ManualClock();
    const engine = await fixture.engine({ ...options, clock });
    await engine.ensure(channels.map((channel) => ({ channel, partitions })));
    const client = engine.native();
    /** A timer causes at most this many round trips in sequence. */
    const settle = async (): Promise<void> => {
      for (let trip = 0; trip < 5; trip++) {
        await Promise.all(('nodes' in client ? client.nodes() : [client]).map((node) => node.ping()));
      }
    };
    const pass = async (ms: number): Promise<void> => {
      await settle();
      await clock.pass(ms, settle);
    };
    return { engine, pass };
  }

  it.each([1, 40])(
    'runs 26 scripts in 20 s, with a group count of %i',
    async (count) => {
      const server = await fixture.server();
      const channels = numbered('orders', count).map((name) => name.replace(' ', '-'));
      const { engine, pass } = await start({ url: server.url }, channels);
      for (const channel of channels) {
        await collect(engine, channel, GROUP);
        await publish(engine, channel, ['first']);
      }
      await collect(engine, channels[0]!, BROADCAST);
      const later = {
        channel: channels[0]!,
        value: utf8('later'),
        headers: new Map(),
        notBeforeMs: Date.now() + 3_600_000,
      };
      await engine.publish([later]);
      await pass(30_000);
      server.cli('config', 'resetstat');
      await pass(20_000);
      const connections = server.cli('client', 'list').match(/name=trunkline-/g)?.length;
      const heartbeats = 10;
      // Ten polls and heartbeats, one renewal each of memberships and leases, and four checks of the channels' settings.
      expect({
        scripts: callsOf('evalsha', server),
        renewedMembers: callsOf('zadd', server) - heartbeats,
        renewedLeases: callsOf('hset', server),
        connections,
      }).toEqual({ scripts: 26, renewedMembers: count, renewedLeases: 4 * count, connections: 4 });
    },
    60_000,
  );

  it('renews its leases on a cluster without commits or rebalances', async () => {
    const nodes = await startRedisCluster();
    for (const node of nodes) fixture.defer(() => node.close());
    const channels = ['orders', 'prices', 'refunds'];
    const { engine, pass } = await start({ nodes: nodes.map(({ port }) => `127.0.0.1:${port}`) }, channels);
    for (const channel of channels) await collect(engine, channel, GROUP);
    await pass(2_000);
    for (const node of nodes) node.cli('config', 'resetstat');
    await pass(18_000);
    // The trimmer's client connects to a node on first use, which `pass` does not wait for.
    await until('each partition has been trimmed once', () => callsOf('xinfo\\|groups', ...nodes) >= 12);
    for (const node of nodes) node.cli('config', 'resetstat');
    await pass(20_000);
    expect({
      renewedLeases: callsOf('hset', ...nodes),
      checksAndCommits: callsOf('xrange', ...nodes),
      rebalances: callsOf('zrange', ...nodes),
    }).toEqual({ renewedLeases: 12, checksAndCommits: 0, rebalances: 0 });
  }, 60_000);

  it.each([GROUP, BROADCAST])('finds a message without a notification, in $kind mode', async (mode) => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url }, ['orders'], 1);
    const { values } = await collect(engine, 'orders', mode);
    await pass(2_000);
    server.cli('xadd', 'tl:{orders/0}:log', `1-${Date.now() + 1}`, 'value', 'silent', 'no-key', '');
    server.cli('set', 'tl:{orders/0}:end', '1');
    await pass(2_000);
    await until('the message arrives', () => values.length > 0);
    expect(values).toEqual(['silent']);
  });

  it('delivers a message that is due after the next poll', async () => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'orders' }]);
    const { values } = await collect(engine, 'orders', GROUP);
    await engine.publish([
      { channel: 'orders', value: utf8('due'), headers: new Map(), notBeforeMs: Date.now() + 3_500 },
    ]);
    await until('the message arrives', () => values.length > 0, 15_000);
    expect(values).toEqual(['due']);
  }, 30_000);

  it('follows members that join and leave without a notification', async () => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url }, ['orders']);
    const { subscription } = await collect(engine, 'orders', GROUP);
    const owns = (count: number) => until(`it owns ${count}`, () => subscription.status().assigned.length === count);
    await owns(4);
    await pass(2_000);
    server.cli('zadd', MEMBERS, String(Date.now() + 600_000), 'other');
    await pass(2_000);
    await owns(2);
    await pass(2_000);
    server.cli('zrem', MEMBERS, 'other');
    await pass(2_000);
    await owns(4);
  });

  it('notices between two heartbeats that a member has expired', async () => {
    const server = await fixture.server();
    // The heartbeat interval is 20 s.
    const { engine, pass } = await start({ url: server.url, graceMs: 100_000 }, ['orders']);
    server.cli('zadd', MEMBERS, String(Date.now() + 19_000), 'other');
    const { subscription } = await collect(engine, 'orders', GROUP);
    await pass(20_000);
    expect(subscription.status().assigned).toHaveLength(2);
    server.cli('zadd', MEMBERS, '1', 'other');
    await pass(1_000);
    await until('it owns all partitions', () => subscription.status().assigned.length === 4);
  });

  it('registers again after the others have removed it', async () => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url }, ['orders']);
    await collect(engine, 'orders', GROUP);
    await pass(2_000);
    server.cli('del', MEMBERS);
    await pass(2_000);
    expect(server.cli('zcard', MEMBERS).trim()).toBe('1');
  });

  it('gives up a partition that another member has taken, and does not renew its lease', async () => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url }, ['orders'], 2);
    const { subscription } = await collect(engine, 'orders', GROUP);
    await pass(2_000);
    const untilMs = String(Date.now() + 600_000);
    server.cli('hset', LEASE, 'member', 'other', 'fence', '1', 'untilMs', untilMs);
    await pass(2_000);
    expect({ assigned: subscription.status().assigned, untilMs: server.cli('hget', LEASE, 'untilMs').trim() }).toEqual({
      assigned: ['orders/1'],
      untilMs,
    });
  });

  it('reports a damaged lease only for its own subscription, and renews the others', async () => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url }, ['orders', 'prices'], 1);
    const orders = await collect(engine, 'orders', GROUP);
    const prices = await collect(engine, 'prices', GROUP);
    await pass(2_000);
    server.cli('set', LEASE, 'damaged');
    server.cli('hset', 'tl:{prices/0}:lease:billing', 'untilMs', '1');
    await pass(2_000);
    expect({
      orders: orders.subscription.status().reason,
      prices: prices.subscription.status().state,
      isRenewed: server.cli('hget', 'tl:{prices/0}:lease:billing', 'untilMs').trim() !== '1',
    }).toEqual({ orders: expect.stringContaining('WRONGTYPE'), prices: 'running', isRenewed: true });
  });

  it('restores a lost field of the settings of a channel', async () => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url }, ['orders']);
    await engine.ensure([{ channel: 'orders', isWork: true }]);
    server.cli('hdel', 'tl:{orders}:about', 'work');
    await pass(5_000);
    expect(server.cli('hget', 'tl:{orders}:about', 'work').trim()).toBe('1');
  });

  it('trims a partition that only its group reads', async () => {
    const server = await fixture.server();
    const { engine, pass } = await start({ url: server.url, replayMs: 30_000 }, ['orders'], 1);
    const { values } = await collect(engine, 'orders', GROUP);
    await publish(engine, 'orders', ['first']);
    await until('the message arrives', () => values.length > 0);
    await pass(24_000);
    server.cli('config', 'resetstat');
    await pass(30_000);
    await until('it is trimmed', () => callsOf('xtrim', server) > 0);
    expect(callsOf('xtrim', server)).toBe(1);
  });
});
