import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, call, combined, json, queue, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisSentinel, describeUnless, startRedisSentinel, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli, startCommand } from '../../../../apps/cli/src/in-process.js';

const Orders = topic('orders', json<string>());
const Receipts = queue('receipts', json<string>(), { tracked: true });
const Length = call('length', { request: json<string>(), reply: json<number>() });

describeUnless(whyLeftOut('redis-server'), 'the CLI with brokers and Redis Sentinel', () => {
  let broker: EmbeddedBroker;
  let sentinel: RedisSentinel;
  let bus: Bus;
  const seen = { orders: [] as string[], receipts: [] as string[] };
  const sentinelUrl = () => `redis://${sentinel.address.nodes[0]}`;
  const onRedis = () => `${sentinelUrl()}?sentinel=${sentinel.address.name}`;
  const cli = new TestCli(() => `${broker.bootstrap},${onRedis()}`);

  beforeAll(async () => {
    [broker, sentinel] = await Promise.all([
      EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' }),
      startRedisSentinel(),
    ]);
    const engine = combined({ topics: broker.engine(), rest: redis({ sentinel: sentinel.address }) });
    bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    const handler = (values: string[]) => (value: string) => {
      const isFirst = !values.includes(value);
      values.push(value);
      if (value === 'bad' && isFirst) throw new Reject('not yet');
    };
    bus.subscribe(Orders, handler(seen.orders));
    bus.work(Receipts, handler(seen.receipts));
    bus.respond(Length, (text) => text.length);
    await bus.start();
  });
  afterAll(async () => {
    await bus?.close();
    await Promise.all([broker?.close(), sentinel?.close()]);
  });

  it.each([
    ['orders', 'orders.shop'],
    ['receipts', 'receipts.workers'],
  ] as const)('sends to %s, reads it and redrives its dead letters', async (name, group) => {
    await cli.output('produce', name, '"bad"');
    await until('the dead letter is listed', async () => (await cli.output('dead', 'list')).includes(group));
    expect(await cli.output('tail', name)).toContain('"bad"');
    expect(await cli.output('consume', `${group}.dead`)).toContain('"bad"');
    expect(await cli.output('dead', 'show', group)).toContain('not yet');
    expect(await cli.json('dead', 'redrive', name, '--yes')).toMatchObject([{ redriven: 1 }]);
    await until('it has run again', () => seen[name].length === 2);
  });

  it('sends a request', async () => expect(await cli.output('request', 'length', '"anvil"')).toBe('5\n'));

  it('drains and resumes a queue, and lists its jobs', async () => {
    await cli.output('queues', 'drain', 'receipts');
    await bus.enqueue(Receipts, 'later', { id: 'paused-job' });
    expect(await cli.json('queues', 'list')).toMatchObject([[{ queue: 'receipts', open: 1, paused: true }]]);
    expect(await cli.output('jobs', 'list', 'receipts', '--state', 'waiting')).toContain('paused-job');
    await cli.output('queues', 'resume', 'receipts');
    await until('the job runs', () => seen.receipts.includes('later'));
  });

  it('replays a topic', async () => {
    await bus.publish(Orders, 'again');
    await until('it is handled', () => seen.orders.includes('again'));
    await cli.output('groups', 'pause', 'orders.shop');
    await cli.output('groups', 'reset', 'orders.shop', '--to', 'earliest', '--yes');
    await cli.output('groups', 'resume', 'orders.shop');
    await until('it is replayed', () => seen.orders.filter((value) => value === 'again').length === 2);
  });

  it('keeps both servers in one context', async () => {
    const env = { XDG_CONFIG_HOME: mkdtempSync(join(tmpdir(), 'trunkline-context-')) };
    await cli.run(['context', 'set', 'production'], { env });
    const list = async (what: string) =>
      (await startCommand([what, 'list', '--context', 'production'], { env }).result).stdout;
    const [topics, queues] = [await list('topics'), await list('queues')];
    rmSync(env.XDG_CONFIG_HOME, { recursive: true });
    expect({ topics, queues }).toEqual({
      topics: expect.stringContaining('orders'),
      queues: expect.stringContaining('receipts'),
    });
  });

  it('explains that an address is that of a sentinel', async () => {
    const { code, stderr } = await new TestCli(sentinelUrl).run(['queues', 'list']);
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringMatching(/is a sentinel.*\?sentinel=bus/) });
  });

  it('serves a console that follows a failover', async () => {
    const token = 'a-token-that-is-long-enough-for-the-console';
    const served = new TestCli(onRedis).start(['console', '--port', '0'], { env: { TRUNKLINE_CONSOLE_TOKEN: token } });
    try {
      const { origin } = new URL(await until('the console is ready', () => /http\S+/.exec(served.stdout())?.[0]));
      const queues = async () =>
        await (await fetch(`${origin}/api/queues`, { headers: { authorization: `Bearer ${token}` } })).text();
      expect(await queues()).toContain('receipts');
      const former = sentinel.primary();
      await sentinel.failOver();
      await former.kill();
      await until('a job is stored', () => bus.enqueue(queue('refunds', json<string>()), 'one').then(() => true));
      await until('the console shows it', async () => (await queues()).includes('refunds'));
    } finally {
      await served.interrupt();
    }
  });
});
