import { describe, expect, it } from '@jest/globals';
import { type Bus, type Topic, json, queue, topic } from '@trunkline/bus';
import type { RedisOptions } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, startRedisCluster, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../redis-fixture.js';

const DAY_MS = 86_400_000;
const Plain = topic('orders', json<unknown>());
const stating = (days: number, name = 'orders') => topic(name, json<unknown>(), { retentionMs: days * DAY_MS });
const logOf = (channel: string) => `tl:{${channel}/0}:log`;
const lengthOf = (server: RedisServer, channel = 'orders') => Number(server.cli('xlen', logOf(channel)));
const daysLeft = (server: RedisServer) => Math.round(Number(server.cli('pttl', logOf('orders'))) / DAY_MS);

/** Appends events that were all published `days` ago. */
function addEvents(server: RedisServer, count: number, days: number, { channel = 'orders', bytes = 1 } = {}): void {
  const script = `
    local before, value = tonumber(redis.call('GET', KEYS[2]) or 0), string.rep('1', ARGV[3])
    for seq = before + 1, before + ARGV[1] do redis.call('XADD', KEYS[1], seq .. '-' .. ARGV[2], 'value', value, 'no-key', '') end
    redis.call('SET', KEYS[2], before + ARGV[1])`;
  const args = [count, Date.now() - days * DAY_MS, bytes].map(String);
  server.cli('eval', script, '2', logOf(channel), `tl:{${channel}/0}:end`, ...args);
}

const fixture = new RedisFixture();

/** Runs a process. Its shutdown trims the partitions that it has used. */
async function run(server: RedisServer, use: (bus: Bus) => Promise<unknown>, options?: RedisOptions): Promise<void> {
  const bus = fixture.bus({ url: server.url, ...options });
  await bus.start();
  await use(bus);
  await bus.close();
}

const join = (events: Topic<unknown>, more?: object) => (bus: Bus) => bus.subscribe(events, () => {}, more).ready();
const send = (events: Topic<unknown>) => (bus: Bus) => bus.publish(events, 1);

describeUnless(whyLeftOut('redis-server'), 'events on Redis that a group has not handled', () => {
  it('outlast the default retention, and then expire as usual', async () => {
    const server = await fixture.server();
    await run(server, join(Plain));
    addEvents(server, 30, 30);
    await run(server, send(Plain));
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 31, daysLeft: 366 });

    let handled = 0;
    await run(server, async (bus) => {
      bus.subscribe(Plain, () => void handled++);
      await until('all events are handled', () => handled === 31);
    });
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 1, daysLeft: 7 });
    expect(fixture.warnings).toBe('');
  });

  it('keep their stream from expiring as soon as they are sent', async () => {
    const server = await fixture.server();
    await run(server, join(Plain));
    await run(server, async (bus) => {
      await send(Plain)(bus);
      expect(daysLeft(server)).toBe(366);
    });
  });

  it('stay for the slowest of several groups', async () => {
    const server = await fixture.server();
    await run(server, join(Plain));
    addEvents(server, 30, 30);
    server.cli('xgroup', 'setid', logOf('orders'), 'orders.shop', '$');
    server.cli('xgroup', 'create', logOf('orders'), 'orders.billing', '10');
    await run(server, send(Plain));
    expect(lengthOf(server)).toBe(21);
  });

  it('stay while their running handler is paused', async () => {
    const server = await fixture.server();
    await run(server, async (bus) => {
      const handler = bus.subscribe(Plain, () => {});
      await handler.ready();
      handler.pause();
      addEvents(server, 30, 30);
      await send(Plain)(bus);
    });
    expect(lengthOf(server)).toBe(31);
  });

  it.each([
    { limit: '366 days', batches: [[5, 367] as const, [7, 365] as const], kept: 8 },
    { limit: '100,000 events', batches: [[100_010, 30] as const], kept: 100_000 },
    { limit: 'nothing within the retention', batches: [[10, 30] as const, [100_010, 6] as const], kept: 100_011 },
  ])('are limited by $limit', async ({ batches, kept }) => {
    const server = await fixture.server();
    await run(server, join(Plain));
    for (const [count, days] of batches) addEvents(server, count, days);
    await run(server, send(Plain));
    expect(lengthOf(server)).toBe(kept);
  });

  describe('that are large', () => {
    const LARGE = { bytes: 100_000 };
    const megabytesOf = (count: number) => (count * LARGE.bytes) / 2 ** 20;

    async function serverWithBacklog(...command: string[]): Promise<RedisServer> {
      const server = await fixture.server();
      if (command.length > 0) server.cli(...command);
      await run(server, join(Plain));
      addEvents(server, 4_000, 30, LARGE);
      addEvents(server, 300, 6, LARGE);
      await run(server, send(Plain));
      return server;
    }

    it.each([
      { redis: 'without maxmemory', command: [] },
      { redis: 'that denies MEMORY USAGE', command: ['acl', 'setuser', 'default', '-memory'] },
    ])('take about 256 MiB beyond the retention, on a Redis $redis', async ({ command }) => {
      const server = await serverWithBacklog(...command);
      const overdue = lengthOf(server) - 301;
      expect(megabytesOf(overdue)).toBeGreaterThan(200);
      expect(megabytesOf(overdue)).toBeLessThan(300);
      await run(server, async (bus) => {
        bus.subscribe(Plain, () => {});
        await until('the loss is logged', () => fixture.logger.messages('error').length > 0);
      });
      expect(fixture.logger.messages('error')[0]).toContain(String(4_000 - overdue));
    });

    it('stay while Redis is below its maxmemory', async () => {
      expect(lengthOf(await serverWithBacklog('config', 'set', 'maxmemory', '1gb'))).toBe(4_301);
    });

    it('stay within the retention, whatever their size', async () => {
      const server = await fixture.server();
      await run(server, join(Plain));
      addEvents(server, 3_200, 6, LARGE);
      await run(server, send(Plain));
      expect(lengthOf(server)).toBe(3_201);
    });

    it('do not count as the size of the small ones after them', async () => {
      const server = await fixture.server();
      await run(server, join(Plain));
      addEvents(server, 10, 31, { bytes: 900_000 });
      addEvents(server, 10_000, 30, { bytes: 2_000 });
      await run(server, send(Plain));
      expect(lengthOf(server)).toBe(10_011);
    });
  });

  it.each([
    { by: 'the contract', events: stating(7), sender: {}, days: 7 },
    { by: "the sender's engine", events: Plain, sender: { retentionMs: 7 * DAY_MS }, days: 7 },
    { by: 'the operator', events: Plain, sender: {}, operatorDays: 10, days: 10 },
  ])('expire if $by states the retention', async ({ events, sender, operatorDays, days }) => {
    const server = await fixture.server();
    await run(server, join(events));
    addEvents(server, 30, 30);
    if (operatorDays) server.cli('hset', 'tl:{orders}:about', 'retentionMs', String(operatorDays * DAY_MS));
    await run(server, send(Plain), sender);
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 1, daysLeft: days });
  });

  it('stay on Redis Cluster, where a stated retention is raised too', async () => {
    const nodes = await startRedisCluster();
    fixture.defer(() => Promise.all(nodes.map((node) => node.close())));
    const server = { cli: (...command: string[]) => nodes[0]!.cli('-c', ...command) } as RedisServer;
    const options = { nodes: nodes.map(({ port }) => `127.0.0.1:${port}`) };
    await run(server, join(Plain), options);
    addEvents(server, 30, 30);
    await run(server, send(Plain), options);
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 31, daysLeft: 366 });
    await run(server, send(stating(35)), options);
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 32, daysLeft: 35 });
  }, 60_000);

  it('do not stay for a broadcast subscriber', async () => {
    const server = await fixture.server();
    await run(server, join(Plain, { broadcast: true }));
    addEvents(server, 30, 30);
    await run(server, send(Plain));
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 1, daysLeft: 7 });
  });
});

describeUnless(whyLeftOut('redis-server'), 'a retention that a contract states for an existing topic on Redis', () => {
  const storedDays = (server: RedisServer) => Number(server.cli('hget', 'tl:{orders}:about', 'retentionMs')) / DAY_MS;

  it('is raised, also for the events that the topic has', async () => {
    const server = await fixture.server();
    await run(server, send(Plain));
    await run(server, join(stating(35), { broadcast: true }));
    expect({ stored: storedDays(server), daysLeft: daysLeft(server) }).toEqual({ stored: 35, daysLeft: 35 });
    expect(fixture.warnings).toBe('');
  });

  it('holds for a running process with the earlier contract, and after a rollback', async () => {
    const server = await fixture.server();
    await run(server, async (earlier) => {
      await join(stating(1))(earlier);
      await run(server, join(stating(35), { broadcast: true }));
      addEvents(server, 30, 20);
      await send(stating(1))(earlier);
    });
    await run(server, send(stating(1)));
    expect({ length: lengthOf(server), daysLeft: daysLeft(server) }).toEqual({ length: 32, daysLeft: 35 });
  });

  it('does not turn compaction on if it is a hundred years', async () => {
    const server = await fixture.server();
    await run(server, send(Plain));
    await run(server, send(stating(36_525)));
    expect(storedDays(server)).toBeGreaterThan(36_525);
    expect(fixture.warnings).toBe('');
  });

  it('is left alone if the topic is external', async () => {
    const server = await fixture.server();
    await run(server, send(Plain));
    await run(server, join(topic('orders', json<unknown>(), { retentionMs: 35 * DAY_MS, external: true })));
    expect(storedDays(server)).toBe(7);
  });

  it('leaves unhandled events protected if the deploy fails for its compaction', async () => {
    const server = await fixture.server();
    await run(server, join(Plain));
    addEvents(server, 30, 30);
    const Compacted = topic('orders', json<unknown>(), { compact: true, retentionMs: 35 * DAY_MS });
    const deployed = run(server, (bus) => bus.publish(Compacted, 1, { key: 'a' }));
    await expect(deployed).rejects.toMatchObject({ code: 'ENGINE_REFUSED' });
    await run(server, send(Plain));
    expect(lengthOf(server)).toBe(31);
  });

  it('fails without the stated compaction, until the command of the error has run', async () => {
    const server = await fixture.server();
    const Compacted = topic('orders', json<unknown>(), { compact: true });
    const sendKeyed = (bus: Bus) => bus.publish(Compacted, 1, { key: 'a' });
    await run(server, send(Plain));
    const error = await run(server, sendKeyed).catch((reason: Error) => reason);
    expect(error).toMatchObject({ code: 'ENGINE_REFUSED', message: expect.stringContaining('compact: true') });
    server.cli(...error!.message.split('redis-cli ')[1]!.replaceAll("'", '').split(' '));
    await run(server, join(Compacted, { broadcast: true }));
    expect(daysLeft(server)).toBe(36_525);
  });
});

describeUnless(whyLeftOut('redis-server'), 'a full Redis', () => {
  const Others = queue('others', json<unknown>(), { sharing: 'partitions' });
  const KILOBYTE = { bytes: 1_000 };

  /** Sets `maxmemory` just below what is used, and sends a job. */
  async function sendWhenFull(server: RedisServer): Promise<void> {
    await run(server, async (bus) => {
      await bus.enqueue(Others, 0);
      const usedBytes = Number(/used_memory:(\d+)/.exec(server.cli('info', 'memory'))![1]);
      server.cli('config', 'set', 'maxmemory', String(usedBytes - 200_000));
      await bus.enqueue(Others, 'x'.repeat(300_000));
    });
  }

  async function addHandled(server: RedisServer, channel: string, count: number, days: number): Promise<void> {
    await run(server, join(stating(35, channel)));
    addEvents(server, count, days, { ...KILOBYTE, channel });
    server.cli('xgroup', 'setid', logOf(channel), `${channel}.shop`, '$');
  }

  it('takes a few of the oldest handled events, even if all have one age', async () => {
    const server = await fixture.server();
    await addHandled(server, 'old', 20_000, 28);
    await addHandled(server, 'recent', 1_000, 9);
    await run(server, join(Plain));
    addEvents(server, 1_000, 6, KILOBYTE);
    await sendWhenFull(server);
    expect(lengthOf(server, 'old')).toBeGreaterThan(15_000);
    expect(lengthOf(server, 'old')).toBeLessThan(20_000);
    expect({ recent: lengthOf(server, 'recent'), unhandled: lengthOf(server) }).toEqual({
      recent: 1_000,
      unhandled: 1_000,
    });
  });

  it('takes overdue events before handled ones, and the subscriber reports the loss', async () => {
    const server = await fixture.server();
    await addHandled(server, 'recent', 100, 1);
    await run(server, async (bus) => {
      await join(Plain)(bus);
      await run(server, join(stating(35, 'unread')));
    });
    addEvents(server, 10_000, 30, KILOBYTE);
    addEvents(server, 1_000, 30, { ...KILOBYTE, channel: 'unread' });
    await sendWhenFull(server);
    expect({ handled: lengthOf(server, 'recent'), unread: lengthOf(server, 'unread') }).toEqual({
      handled: 100,
      unread: 1_000,
    });
    const missed = 10_000 - lengthOf(server);
    expect(missed).toBeLessThan(5_000);
    await run(server, async (bus) => {
      bus.subscribe(Plain, () => {});
      await until('the loss is logged', () => fixture.logger.messages('error').length > 0);
    });
    expect(fixture.logger.messages('error')[0]).toContain(String(missed));
  });

  it('takes overdue events before the result of a job', async () => {
    const server = await fixture.server();
    const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>() });
    await run(server, join(Plain));
    addEvents(server, 10_000, 30, KILOBYTE);
    const bus = fixture.bus({ url: server.url, jobTimeMs: () => Date.now() - DAY_MS / 2 });
    bus.work(Reports, (month) => `report of ${month}`);
    await bus.start();
    const job = bus.job(Reports, (await bus.enqueue(Reports, 'May')).id);
    await job.result();
    await sendWhenFull(server);
    expect(await job.result()).toBe('report of May');
    expect(lengthOf(server)).toBeLessThan(10_000);
  });

  it('goes on to handled events if the overdue ones free too little', async () => {
    const server = await fixture.server();
    await addHandled(server, 'old', 5_000, 28);
    await run(server, join(Plain));
    addEvents(server, 10, 30, KILOBYTE);
    addEvents(server, 20, 6, KILOBYTE);
    await sendWhenFull(server);
    expect(lengthOf(server)).toBe(20);
    expect(lengthOf(server, 'old')).toBeLessThan(5_000);
  });

  it.each([
    { takes: 'replay copies', jobBytes: 5_000, resultBytes: 1, copiesMin: 1_000, resultsMin: 2_000 },
    { takes: 'results', jobBytes: 1, resultBytes: 5_000, copiesMin: 0, resultsMin: 1_000 },
  ])(
    'takes only some $takes of finished jobs',
    async ({ jobBytes, resultBytes, copiesMin, resultsMin }) => {
      const server = await fixture.server();
      const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>() });
      const earlier = { url: server.url, jobTimeMs: () => Date.now() - DAY_MS / 2 };
      const bus = fixture.bus(earlier);
      bus.work(Reports, () => 'r'.repeat(resultBytes), { concurrency: 100 });
      await bus.start();
      await Promise.all(Array.from({ length: 2_000 }, () => bus.enqueue(Reports, 'j'.repeat(jobBytes))));
      const completed = async () => (await bus.jobs(Reports).counts()).completed;
      await until('all jobs are completed', async () => (await completed()) === 2_000, 30_000);
      await sendWhenFull(server);
      expect(lengthOf(server, 'reports')).toBeGreaterThanOrEqual(copiesMin);
      expect(await completed()).toBeGreaterThanOrEqual(resultsMin);
    },
    60_000,
  );
});
