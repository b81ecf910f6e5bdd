import { expect, it } from '@jest/globals';
import { call, every, queue, text, topic } from '@trunkline/bus';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { clearCache, collect, numbered, publish } from '../../redis-fixture.js';
import {
  CHANNEL,
  claim,
  complete,
  drain,
  fixture,
  job,
  keyOf,
  openQueue,
  startRelay,
} from '../job-store/redis-job-store-fixture.js';

const WAIT_MS = 30_000;
const GROUP = { kind: 'group', group: 'billing' } as const;
const Mail = queue(CHANNEL, text(), { tracked: true });
const Orders = topic('orders', text());
const ORDERS_LOG = 'tl:{orders/0}:log';

describeUnless(whyLeftOut('redis-server'), 'a Redis whose string keys are deleted by a cache', () => {
  it.each([true, false])('runs everything once and in order under load, with jobStore %s', async (jobStore) => {
    const server = await fixture.server();
    const Echo = call('echo', { request: text(), reply: text() });
    const seen = { jobs: [] as string[], delayed: [] as string[], events: [] as string[], calls: [] as string[] };
    const ticks: number[] = [];
    const buses = numbered('instance', 2).map(() => fixture.bus({ url: server.url, jobStore }));
    for (const bus of buses) {
      const record = (mail: string) => void seen[mail.startsWith('late') ? 'delayed' : 'jobs'].push(mail);
      bus.work(Mail, record, { globalConcurrency: 4 });
      bus.subscribe(Orders, (order) => void seen.events.push(order));
      bus.respond(Echo, (request) => String(seen.calls.push(request)));
      bus.schedule('report', every(1_000), ({ atMs }) => void ticks.push(atMs));
      await bus.start();
    }
    const sender = buses[0]!;
    const cache = (await fixture.engine({ url: server.url })).native();
    const values = numbered('item', 100);
    const sending = (async () => {
      for (const value of values) {
        await Promise.all([
          sender.enqueue(Mail, value, { key: 'ada' }),
          sender.enqueue(Mail, `late ${value}`, { delayMs: 200 }),
          sender.publish(Orders, value, { key: 'ada' }),
          sender.request(Echo, value),
        ]);
      }
    })();
    // A scan deletes the keys in batches, so the engine also runs between two of them.
    const clearUntilDone = async () => {
      const [, keys] = await cache.scan('0', 'COUNT', 10_000, 'TYPE', 'string');
      for (const key of keys) await cache.unlink(key);
      return ticks.length >= 2 && Object.values(seen).every(({ length }) => length >= values.length);
    };
    await Promise.all([sending, until('all work is done', clearUntilDone, WAIT_MS)]);

    await until('the jobs are settled', async () => (await sender.jobs(Mail).counts()).completed === 200);
    const delayed = values.map((value) => `late ${value}`).toSorted();
    expect({ ...seen, delayed: seen.delayed.toSorted() }).toEqual({
      jobs: values,
      events: values,
      calls: values,
      delayed,
    });
    expect(ticks).toEqual([...new Set(ticks)]);
    expect({ status: sender.health().status, warnings: fixture.warnings }).toEqual({ status: 'up', warnings: '' });
  });

  it('does not store a batch again whose response was lost', async () => {
    const server = await fixture.server();
    const relay = await startRelay(server);
    const sender = await fixture.engine({ url: relay.url });
    await sender.ensure([{ channel: 'orders' }]);
    await publish(sender, 'orders', ['first']);
    relay.lose = '*3\r\n:1\r\n:1\r\n'; // The first offset and the count, which start the append's result.
    relay.onLoss = () => clearCache(server);
    await publish(sender, 'orders', ['second']);
    expect(relay.lose).toBeUndefined();
    expect(Number(server.cli('xlen', ORDERS_LOG))).toBe(2);
  });

  it.each(['is absent', 'was created again'])('keeps the offsets of an expired stream that %s', async (fate) => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'orders' }]);
    const first = await collect(engine, 'orders', GROUP);
    await publish(engine, 'orders', ['a', 'b']);
    await until('both are committed', async () => (await engine.capabilities.lag('orders', GROUP.group)) === 0);
    server.cli('del', ORDERS_LOG);
    if (fate !== 'is absent') await collect(engine, 'orders', { kind: 'group', group: 'audit' });
    clearCache(server);
    await publish(engine, 'orders', ['c']);
    await until('the next message arrives', () => first.values.length === 3);
    expect({ values: first.values, warnings: fixture.warnings }).toEqual({ values: ['a', 'b', 'c'], warnings: '' });
  });

  it('serves new channels, and restores them, for a user who may not run XINFO STREAM', async () => {
    const server = await fixture.server();
    server.cli('acl', 'setuser', 'app', 'on', '>secret', '~tl:*', '&tl:*', '+@all', '-xinfo|stream');
    const bus = fixture.bus({ url: server.url, username: 'app', password: 'secret' });
    const seen = { jobs: [] as string[], events: [] as string[] };
    bus.work(Mail, (mail) => void seen.jobs.push(mail));
    const subscriber = bus.subscribe(Orders, (order) => void seen.events.push(order));
    await bus.start();
    subscriber.pause();
    const values = numbered('item', 3);
    for (const value of values) {
      await Promise.all([bus.enqueue(Mail, value, { key: 'ada' }), bus.publish(Orders, value, { key: 'ada' })]);
      clearCache(server);
    }
    subscriber.resume();
    await until('all work is done', () => seen.jobs.length >= 3 && seen.events.length >= 3);
    expect(seen).toEqual({ jobs: values, events: values });
  });

  it('keeps the finished jobs of a queue whose stream has expired', async () => {
    const server = await fixture.server();
    const { engine, queue: stored, join } = await openQueue(server);
    const worker = await join();
    await engine.publish([job('a', { id: 'a' })]);
    await drain(worker);
    server.cli('del', keyOf('log'));
    clearCache(server);
    await engine.publish([job('b')]);
    expect(await drain(worker)).toEqual(['b']);
    expect(await stored.lookup('a')).toMatchObject({ state: 'completed' });
  });

  it('does not take back a queue that has left the store', async () => {
    const server = await fixture.server();
    const [outdated, operator] = [await openQueue(server), await openQueue(server)];
    await operator.engine.capabilities.jobs!.disown!(CHANNEL);
    clearCache(server);
    await expect(outdated.queue.stats()).rejects.toThrow('no longer belongs to the job store');
  });

  it('loses no job if an earlier release has left the copy of the state behind', async () => {
    const server = await fixture.server();
    const { engine, queue: stored, join } = await openQueue(server);
    const worker = await join();
    await engine.publish([job('a'), job('b')]);
    server.cli('copy', keyOf('jobs:state'), 'earlier');
    await complete(worker, await claim(worker, 1));
    await worker.close();
    server.cli('eval', "redis.call('HSET', KEYS[1], 'C', redis.call('GET', 'earlier'))", '1', keyOf('jobs:records'));
    clearCache(server);
    expect(await drain(await join())).toContain('b');
    expect((await stored.stats()).counts).toMatchObject({ waiting: 0, running: 0 });
  });
});

describeUnless(whyLeftOut('redis-server'), 'health, when Redis loses a key that cannot be rebuilt,', () => {
  async function workerWithDelayedJob({ url }: RedisServer) {
    const bus = fixture.bus({ url, graceMs: 1_000 });
    const seen: string[] = [];
    const worker = bus.work(Mail, (mail) => void seen.push(mail));
    await bus.start();
    await bus.enqueue(Mail, 'delayed', { delayMs: 3_600_000 });
    return { bus, worker, seen };
  }

  it.each(['jobs:records', 'jobs:index'])('names the %s of an idle queue until it is rebuilt', async (name) => {
    const server = await fixture.server();
    const { bus, worker } = await workerWithDelayedJob(server);
    server.cli('del', keyOf(name));
    await until('health is down', () => bus.health().status === 'down');
    expect(worker.health().reason).toContain(`${keyOf(name)} was deleted`);
    server.cli('del', keyOf('jobs:state'));
    await until('health is up', () => bus.health().status === 'up');
    expect(await bus.jobs(Mail).counts()).toMatchObject({ delayed: 1 });
  });

  it('names the stream of a queue, whose new jobs run', async () => {
    const server = await fixture.server();
    const { bus, worker, seen } = await workerWithDelayedJob(server);
    server.cli('del', keyOf('log'));
    expect(await until('the notice', () => worker.health().notice)).toContain(keyOf('log'));
    await bus.enqueue(Mail, 'new');
    await until('the job runs', () => seen.includes('new'));
    expect(fixture.logger.messages('error')).toEqual([expect.stringContaining(keyOf('log'))]);
  });

  it.each([
    { command: ['del', keyOf('log')], rule: '+xinfo', notice: `Redis has lost messages of the stream ${keyOf('log')}` },
    { command: ['xtrim', keyOf('log'), 'maxlen', '0'], rule: '+xinfo', notice: undefined },
    { command: ['xtrim', keyOf('log'), 'maxlen', '0'], rule: '-xinfo|stream', notice: undefined },
  ])('tells a lost stream from a purged one for workers that own partitions: $command.0, $rule', async (each) => {
    const server = await fixture.server();
    server.cli('acl', 'setuser', 'default', each.rule);
    const Owned = queue(CHANNEL, text(), { sharing: 'partitions' });
    const [first, second] = [fixture.bus({ url: server.url }), fixture.bus({ url: server.url })];
    const seen: string[] = [];
    const workers = [first, second].map((bus) => bus.work(Owned, (mail) => void seen.push(mail)));
    await first.start();
    await until('the group has its partition', () => workers[0]!.health().assigned.length > 0);
    await workers[0]!.close();
    await first.enqueue(Owned, 'gone');
    server.cli(...each.command);
    await second.start();
    for (const mail of ['new', 'newer']) {
      await second.enqueue(Owned, mail);
      await until('the job runs', () => seen.includes(mail));
    }
    await until('health has the expected notice', () => workers[1]!.health().notice === each.notice);
    expect(seen).toEqual(['new', 'newer']);
  });

  it('names the stream of a topic with unread events', async () => {
    const server = await fixture.server();
    const [first, second] = [fixture.bus({ url: server.url }), fixture.bus({ url: server.url })];
    const subscribers = [first, second].map((bus) => bus.subscribe(Orders, () => {}));
    await first.start();
    await until('the group has its partition', () => subscribers[0]!.health().assigned.length > 0);
    await first.close();
    await publish(await fixture.engine({ url: server.url }), 'orders', ['a', 'b']);
    server.cli('del', ORDERS_LOG);
    await second.start();
    await until('the notice', () => subscribers[1]!.health().notice?.includes(ORDERS_LOG));
    expect(subscribers[1]!.health().missed).toBe(2);
  });
});
