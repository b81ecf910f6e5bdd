import { expect, it } from '@jest/globals';
import { Reject, queue, text } from '@trunkline/bus';
import { redisDedupeStore } from '@trunkline/engine-redis';
import { utf8 } from '@trunkline/kernel';
import { type RedisServer, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, collect, numbered, publish } from '../redis-fixture.js';

const Jobs = queue('renders', text(), { partitions: 1 });
const TRACKED = { tracked: true, partitions: 1, sharing: 'partitions' } as const;
/** A rejected send is not retried for long. */
const SHORT_TIMEOUTS = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 };

function usedBytes(server: RedisServer): number {
  return Number(/used_memory:(\d+)/.exec(server.cli('info', 'memory'))?.[1]);
}

function stateBytes(server: RedisServer): number {
  const keys = server.cli('keys', 'tl:{renders.tl-*').trim().split('\n');
  return keys.reduce((sum, key) => sum + Number(server.cli('memory', 'usage', key, 'samples', '0')), 0);
}

describeUnless(whyLeftOut('redis-server'), 'Redis memory', () => {
  const fixture = new RedisFixture();

  it('when full, rejects senders while new workers drain the queue and dead-letter jobs', async () => {
    const server = await fixture.server();
    const sender = fixture.bus({ url: server.url, ...SHORT_TIMEOUTS });
    await sender.start();
    const jobs = numbered('x'.repeat(100_000), 100);
    await Promise.all(['bad', ...jobs].map((job) => sender.enqueue(Jobs, job)));
    await sender.enqueue(Jobs, 'delayed', { delayMs: 500 });
    server.cli('config', 'set', 'maxmemory', '8mb');
    expect(usedBytes(server)).toBeGreaterThan(10_000_000);
    const sends = [sender.enqueue(Jobs, 'plain'), sender.enqueue(Jobs, 'once', { dedupeId: 'a', dedupeMs: 60_000 })];
    await Promise.all(sends.map((send) => expect(send).rejects.toThrow('maxmemory')));

    const store = redisDedupeStore({ url: server.url });
    fixture.defer(() => store.close());
    const worker = fixture.bus({ url: server.url });
    let done = 0;
    const handle = (job: string): void => {
      if (job === 'bad') throw new Reject('cannot be rendered');
      done += 1;
    };
    const handler = worker.work(Jobs, handle, { idempotent: { ttlMs: 60_000, store } });
    await worker.start();
    await until('the queue is drained', () => done === 101 && handler.health().deadLettered === 1);
    await until('sending works again', () => sender.enqueue(Jobs, 'later').then(() => true));
    await until('the new job is done', () => done === 102);
  });

  it('when full, rejects only the new jobs of a tracked queue, and keeps no copy of them', async () => {
    const Tracked = queue('renders', text(), TRACKED);
    const server = await fixture.server();
    const api = fixture.bus({ url: server.url, ...SHORT_TIMEOUTS });
    await api.start();
    const image = 'x'.repeat(100_000);
    await Promise.all(numbered('job', 100).map((id) => api.enqueue(Tracked, image, { id })));
    server.cli('config', 'set', 'maxmemory', '8mb');
    const sends = [api.enqueue(Tracked, image), api.enqueue(Tracked, image, { delayMs: 60_000 })];
    await Promise.all(sends.map((send) => expect(send).rejects.toThrow('maxmemory')));
    expect(stateBytes(server)).toBeLessThan(image.length);
    expect(await api.job(Tracked, 'job 7').cancel()).toBe(true);
    expect(await api.jobs(Tracked).counts()).toMatchObject({ waiting: 99, delayed: 0 });

    const worker = fixture.bus({ url: server.url });
    worker.work(Tracked, () => {});
    await worker.start();
    await until('the queue is drained', async () => (await api.jobs(Tracked).counts()).completed === 99);
    await until('sending works again', () => api.enqueue(Tracked, 'later').then(() => true));
  });

  it('of a tracked queue follows the jobs that are kept, not those that were', async () => {
    const Tracked = queue('renders', text(), { ...TRACKED, keepFinishedCount: 10 });
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, compactionLagMs: 100 });
    bus.work(Tracked, () => {});
    await bus.start();
    await Promise.all(numbered('x'.repeat(200), 1_000).map((job) => bus.enqueue(Tracked, job, { delayMs: 60_000 })));
    expect(await bus.jobs(Tracked).purge()).toBe(1_000);
    await until('their space is free', () => stateBytes(server) < 100_000, 30_000);
    const other = fixture.bus({ url: server.url });
    await other.start();
    const counts = await Promise.all([bus, other].map((each) => each.jobs(Tracked).counts()));
    expect(counts).toMatchObject([{ cancelled: 10 }, { cancelled: 10 }]);
  });

  it('does not trim a compacted topic, also when a group has read it', async () => {
    const server = await fixture.server();
    const engine = await fixture.engine({ url: server.url, replayMs: 0, maxReplayMessages: 0 });
    await engine.ensure([{ channel: 'prices', compact: true }]);
    const { values } = await collect(engine, 'prices', { kind: 'group', group: 'audit' });
    await publish(engine, 'prices', ['tea', 'coffee']);
    await until('the group has them', () => values.length === 2);
    await engine.close();
    expect(server.cli('xlen', 'tl:{prices/0}:log').trim()).toBe('2');
  });

  it('is trimmed on a server without MEMORY USAGE', async () => {
    const server = await fixture.server('--rename-command', 'MEMORY', '');
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'replies', flush: 'os' }]);
    const reply = { channel: 'replies', value: utf8('reply'), headers: new Map() };
    await engine.publish(Array.from({ length: 10_500 }, () => reply));
    await engine.close();
    expect(server.cli('xlen', 'tl:{replies/0}:log').trim()).toBe('10000');
  });

  it('is reported when it cannot be trimmed', async () => {
    const server = await fixture.server('--rename-command', 'XTRIM', '');
    const engine = await fixture.engine({ url: server.url });
    await engine.ensure([{ channel: 'orders' }]);
    await publish(engine, 'orders', ['one']);
    await engine.close();
    expect(fixture.warnings).toContain('cannot trim tl:{orders/0}:log');
  });
});
