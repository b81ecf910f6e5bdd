import { expect, it } from '@jest/globals';
import { type RedisServer, describeUnless, startProcess, until, whyLeftOut } from '@trunkline/test-support';
import { inspect } from '../../inspect.js';
import { RedisFixture, collect, publish } from '../../redis-fixture.js';

const GROUP = { kind: 'group', group: 'g' } as const;
const MEMBERS = 'tl:{orders}:members:g';
const LEASE = 'tl:{orders/0}:lease:g';
/** A rest lasts for twice this long. */
const GRACE_MS = 4_000;
const WAIT_MS = 60_000;

const expiries = (server: RedisServer, key = MEMBERS): number[] =>
  server
    .cli('zrange', key, '0', '-1', 'withscores')
    .split('\n')
    .filter((_, at) => at % 2 === 1)
    .map(Number);
const calls = (server: RedisServer, command: string): number =>
  Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`).exec(server.cli('info', 'commandstats'))?.[1] ?? 0);

/** Resolves with the earliest expiry, once that many members have just started a rest. */
async function resting(server: RedisServer, count: number, key = MEMBERS): Promise<number> {
  const isResting = (ms: number) => ms > Date.now() + 2 * GRACE_MS;
  await until('the members rest', () => expiries(server, key).filter(isResting).length === count, WAIT_MS);
  return Math.min(...expiries(server, key).filter(isResting));
}

describeUnless(whyLeftOut('redis-server'), 'the idle members of a stable group on Redis', () => {
  const fixture = new RedisFixture();

  const setUp = async (partitions: number, ...settings: string[]) => {
    const server = await fixture.server(...settings);
    const start = () => fixture.engine({ url: server.url, graceMs: GRACE_MS, partitions });
    const engine = await start();
    await engine.ensure([{ channel: 'orders' }]);
    const startPeer = async (leaseMs = 60_000) => {
      const args = [server.url, 'orders', 'g', String(GRACE_MS), String(leaseMs)];
      const peer = await startProcess('test/integration/engines/redis/redis-member.mjs', args);
      fixture.defer(() => peer.kill());
      return peer;
    };
    return { server, engine, start, startPeer };
  };

  it('are not renewed at each heartbeat, and keep their partitions', async () => {
    const { server, engine, start } = await setUp(2);
    const members = [await collect(engine, 'orders', GROUP), await collect(await start(), 'orders', GROUP)];
    await resting(server, 2);
    const owner = server.cli('hmget', LEASE, 'member', 'fence');
    server.cli('config', 'resetstat');
    await until('each process has had 15 heartbeats', () => calls(server, 'pttl') >= 30, WAIT_MS);
    expect(calls(server, 'zadd') - calls(server, 'pttl')).toBeLessThanOrEqual(8);
    expect(calls(server, 'hset')).toBeLessThanOrEqual(6);
    expect(members.map(({ subscription }) => subscription.status())).toMatchObject([
      { state: 'running', assigned: [expect.any(String)] },
      { state: 'running', assigned: [expect.any(String)] },
    ]);
    await publish(engine, 'orders', ['order']);
    await until('a member has it', () => members.some(({ values }) => values.length > 0));
    expect(server.cli('hmget', LEASE, 'member', 'fence')).toBe(owner);
    expect(fixture.warnings).toBe('');
  });

  it('start nothing in a partition that was taken over meanwhile', async () => {
    const { server, engine } = await setUp(1);
    const { values, subscription } = await collect(engine, 'orders', GROUP);
    await resting(server, 1);
    server.cli('hset', LEASE, 'member', 'other', 'fence', '1', 'untilMs', String(Date.now() + WAIT_MS));
    await publish(engine, 'orders', ['order']);
    await until('it has given up the partition', () => subscription.status().assigned.length === 0);
    expect(values).toEqual([]);
  });

  it('start nothing on the strength of a renewal that was sent before the process blocked', async () => {
    const { server, engine } = await setUp(1);
    const started: string[] = [];
    const subscribe = (group: string, other: string) =>
      engine.subscribe(
        { channels: ['orders'], mode: { kind: 'group', group }, order: 'none', concurrency: 1, from: 'latest' },
        async () => {
          if (started.push(group) > 1) return;
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, GRACE_MS / 2);
          const lease = `tl:{orders/0}:lease:${other}`;
          server.cli('hset', lease, 'member', 'other', 'fence', '1', 'untilMs', String(Date.now() + WAIT_MS));
        },
      );
    const subscriptions = await Promise.all([subscribe('g', 'h'), subscribe('h', 'g')]);
    await resting(server, 1);
    await resting(server, 1, 'tl:{orders}:members:h');
    await publish(engine, 'orders', ['order']);
    const hasLost = () => subscriptions.some((subscription) => subscription.status().assigned.length === 0);
    await until('one has given up its partition', hasLost, WAIT_MS);
    expect(started).toHaveLength(1);
  });

  it('do not take a new member with a longer `graceMs` for a crashed one', async () => {
    const { server, engine } = await setUp(2);
    const { subscription } = await collect(engine, 'orders', GROUP);
    await resting(server, 1);
    server.cli('config', 'resetstat');
    const patient = await fixture.engine({ url: server.url, graceMs: 600_000 });
    const options = { channels: ['orders'], mode: GROUP, order: 'none', concurrency: 1, from: 'latest' } as const;
    const joining = patient.subscribe({ ...options, leaseMs: 1_800_000 }, async () => {});
    await until('the first has had three heartbeats', () => calls(server, 'pttl') >= 3, WAIT_MS);
    expect(calls(server, 'zrem')).toBe(0);
    await joining;
    await until('it has released a partition', () => subscription.status().assigned.length === 1);
  });

  it('are not counted by an inspection once their process has crashed', async () => {
    const { server, startPeer } = await setUp(1);
    server.cli('acl', 'setuser', 'viewer', 'on', '>secret', '~*', '&*', '+@all', '-@write');
    const viewer = await fixture.engine({ url: server.url.replace('//', '//viewer:secret@'), graceMs: GRACE_MS });
    const members = async () => [...(await inspect(viewer)).groups.values()][0]?.memberCount;
    const peer = await startPeer();
    const expiryMs = await resting(server, 1);
    expect(await members()).toBe(1);
    await peer.kill();
    await until('the group is empty', async () => (await members()) === 0, WAIT_MS);
    expect(Date.now()).toBeLessThan(expiryMs - GRACE_MS);
  });

  it('take over from a crashed member before its membership expires', async () => {
    const { server, engine, startPeer } = await setUp(2);
    const peer = await startPeer();
    const { subscription } = await collect(engine, 'orders', GROUP);
    const expiryMs = await resting(server, 2);
    await peer.kill();
    await until('it has both partitions', () => subscription.status().assigned.length === 2, WAIT_MS);
    expect(Date.now()).toBeLessThan(expiryMs - GRACE_MS);
  });

  it('do not count once their only process has crashed', async () => {
    const { server, engine, startPeer } = await setUp(2);
    const peer = await startPeer();
    const expiryMs = await resting(server, 1);
    expect((await engine.overview())[0]?.groups).toMatchObject([{ members: 1 }]);
    await peer.kill();
    await until('the group is empty', async () => (await engine.overview())[0]?.groups[0]?.members === 0);
    expect(Date.now()).toBeLessThan(expiryMs - GRACE_MS);
  });

  it('take over from a frozen member, which repeats nothing when it continues', async () => {
    const { server, engine, startPeer } = await setUp(1);
    const peer = await startPeer(12_000);
    await resting(server, 1);
    const { values, subscription } = await collect(engine, 'orders', GROUP);
    await until('the group is stable', () => expiries(server).length === 2);
    await resting(server, 2);
    peer.child.kill('SIGSTOP');
    await publish(engine, 'orders', ['quick']);
    await until('the other member has it', () => values.length === 1, WAIT_MS);
    peer.child.kill('SIGCONT');
    await resting(server, 2);
    expect(peer.lines).not.toContain('started quick');
    expect(subscription.status().state).toBe('running');
  }, 120_000);

  it('share their partitions with a new member, and do not rest beside an earlier release', async () => {
    const { server, engine } = await setUp(2);
    const { subscription } = await collect(engine, 'orders', GROUP);
    await resting(server, 1);
    server.cli('zadd', MEMBERS, String(Date.now() + 600_000), 'earlier');
    server.cli('publish', MEMBERS, '');
    await until('it has released a partition', () => subscription.status().assigned.length === 1);
    const seen = new Set<number>();
    await until('it was renewed six times', () => seen.add(Math.min(...expiries(server))).size > 6, WAIT_MS);
    expect(Math.max(...seen)).toBeLessThan(Date.now() + GRACE_MS);
  });

  it('acquire new partitions before their rest ends', async () => {
    const { server, engine } = await setUp(1);
    const { subscription } = await collect(engine, 'orders', GROUP);
    const firstMs = await resting(server, 1);
    await until('a second rest, which has its full length, starts', () => expiries(server)[0] !== firstMs, WAIT_MS);
    const [expiryMs = 0] = expiries(server);
    server.cli('hset', 'tl:{orders}:about', 'partitions', '2');
    await until('it has both partitions', () => subscription.status().assigned.length === 2, WAIT_MS);
    expect(Date.now()).toBeLessThan(expiryMs - GRACE_MS);
  });

  it('include responders, which learn that a partition was taken from them', async () => {
    const { server, engine, start } = await setUp(2);
    const options = { channels: ['orders'], mode: GROUP, order: 'none', concurrency: 1, from: 'latest' } as const;
    const respond = (each: typeof engine) => each.subscribe({ ...options, isRequests: true }, async () => {});
    const first = await respond(engine);
    const second = await respond(await start());
    await resting(server, 2);
    const [own, other] = first.status().assigned[0] === 'orders/0' ? [0, 1] : [1, 0];
    const untilMs = () => Number(server.cli('hget', `tl:{orders/${own}}:lease:g`, 'untilMs'));
    const firstMs = untilMs();
    await until('a second rest, which has its full length, starts', () => untilMs() !== firstMs, WAIT_MS);
    const expiredMs = untilMs();
    await until('its lease has expired', () => Date.now() > expiredMs);
    // The second one loses its partition, and takes that of the first instead.
    server.cli('hset', `tl:{orders/${other}}:lease:g`, 'member', 'x', 'fence', '1', 'untilMs', String(2 * expiredMs));
    await engine.publish([{ channel: 'orders', partition: other, value: Buffer.from('call'), headers: new Map() }]);
    await until('the first has lost its partition', () => first.status().assigned.length === 0, WAIT_MS);
    expect(Date.now()).toBeLessThan(expiredMs + GRACE_MS);
    expect(second.status().assigned).toEqual([`orders/${own}`]);
  });

  it('keep their own heartbeats if the user may not write that of the process', async () => {
    const { server } = await setUp(1);
    server.cli('acl', 'setuser', 'orders', 'on', '>secret', '~tl:{orders[}/]*', '&*', '+@all');
    const engine = await fixture.engine({ url: server.url.replace('//', '//orders:secret@'), graceMs: GRACE_MS });
    const { subscription } = await collect(engine, 'orders', GROUP);
    const seen = new Set<number>();
    await until('it was renewed six times', () => seen.add(Math.min(...expiries(server))).size > 6, WAIT_MS);
    expect(Math.max(...seen)).toBeLessThan(Date.now() + GRACE_MS);
    expect(subscription.status().state).toBe('running');
  });

  it('give a busy member time to reconnect after an outage', async () => {
    const { server, engine, startPeer } = await setUp(2, '--appendonly', 'yes', '--appendfsync', 'always');
    const peer = await startPeer();
    const { values, subscription } = await collect(engine, 'orders', GROUP);
    await until('each has a partition', () => subscription.status().assigned.length === 1);
    const partition = subscription.status().assigned[0] === 'orders/0' ? 1 : 0;
    await engine.publish([{ channel: 'orders', partition, value: Buffer.from('long'), headers: new Map() }]);
    await until('the message runs', () => peer.lines.includes('started long'));
    await resting(server, 1);
    peer.child.kill('SIGSTOP');
    const untilMs = Number(server.cli('hget', `tl:{orders/${partition}}:lease:g`, 'untilMs'));
    await server.kill();
    await until('its lease has expired', () => Date.now() > untilMs);
    await server.start();
    await until('the other member has tried twice to acquire its partition', () => calls(server, 'zrange') >= 3);
    peer.child.kill('SIGCONT');
    peer.child.kill('SIGUSR2');
    await until('the message has finished', () => peer.lines.includes('finished long'));
    expect(values).toEqual([]);
  });
});
