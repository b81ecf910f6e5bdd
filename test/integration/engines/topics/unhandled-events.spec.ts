import { describe, expect, it, jest } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { MemoryDisk } from '@trunkline/engine-embedded';
import { utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { DAY_MS, WAIT_MS, startCluster, topicNamed } from './aged-cluster.js';

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const Orders = topicNamed('orders');

describe('events on the broker that a group has not handled', () => {
  it('outlast the default retention and that of offsets, and then expire as usual', async () => {
    const { api, handle, pass, untilKept, logger } = await startCluster();
    await handle('billing', Orders, 0, { from: 'latest' });
    for (const id of [1, 2, 3]) await api.publish(Orders, id);
    await pass(300);
    expect(await handle('billing', Orders, 3, { from: 'latest' })).toEqual([1, 2, 3]);
    await untilKept(Orders, 0);
    expect([...logger.messages('warn'), ...logger.messages('error')]).toEqual([]);
  });

  it('stay for a handler that has been paused since its first start, but only for 366 days', async () => {
    const { api, start, pass, kept, untilKept } = await startCluster();
    const handler = (await start('billing')).bus.subscribe(Orders, () => {});
    handler.pause();
    await handler.ready();
    await api.publish(Orders, 1);
    await pass(300);
    await api.publish(Orders, 2);
    await pass(65);
    expect(await kept(Orders)).toEqual([1, 2]);
    await pass(2);
    await untilKept(Orders, 1);
  });

  it('stay only among the last 100,000 of their partition', async () => {
    const { api, client, admin, handle, pass, kept } = await startCluster();
    await handle('billing', Orders);
    await api.publish(Orders, 1);
    await pass(10);
    await api.publish(Orders, 2);
    await pass(10);
    const producer = client.producer();
    await Promise.all(Array.from({ length: 99_999 }, () => producer.send({ topic: 'orders', value: utf8('3') })));
    await pass(10);
    const events = await kept(Orders);
    expect({ first: events[0], count: events.length }).toEqual({ first: 2, count: 100_000 });
    (await admin.groups.delete(['orders.billing'])).check();
    await pass(0);
    expect(await kept(Orders)).toEqual([]);
  }, 90_000);

  it('expire if the retention is chosen, or the group is for a broadcast or another topic', async () => {
    const { api, admin, handle, pass, kept, start } = await startCluster();
    const [Stated, Later, Altered, Broadcast, Created] = [
      topicNamed('stated', { retentionMs: 7 * DAY_MS }),
      topicNamed('later'),
      topicNamed('altered'),
      topicNamed('broadcast'),
      topicNamed('orders.created'),
    ];
    for (const events of [Stated, Later, Altered, Created]) await handle('billing', events);
    await handle('billing', Broadcast, 0, { broadcast: true });
    await (await start('newer')).bus.publish(topicNamed('later', { retentionMs: 7 * DAY_MS }), 1);
    (await admin.configs.alter([{ type: 'topic', name: 'altered', set: { 'retention.ms': '604800000' } }])).check();
    const all = [Stated, Later, Altered, Broadcast, Orders, Created];
    for (const events of all) await api.publish(events, 1);
    await pass(8);
    expect(await Promise.all(all.map(kept))).toEqual([[], [], [], [], [], [1]]);
  });

  it('expire after a week once a contract states a shorter retention, which is left to an operator', async () => {
    const { api, handle, pass, kept, start, logger } = await startCluster();
    await handle('retired', Orders);
    await (await start('newer')).bus.publish(topicNamed('orders', { retentionMs: DAY_MS }), 1);
    await pass(6);
    await api.publish(Orders, 2);
    expect(await kept(Orders)).toEqual([1, 2]);
    await pass(2);
    expect(await kept(Orders)).toEqual([2]);
    expect(logger.messages('warn')).toEqual([
      expect.stringMatching(/states 86400000; .* --set retention.ms=86400000$/),
    ]);
  });

  it("expire by the broker's own log.retention.hours", async () => {
    const { api, handle, pass, untilKept } = await startCluster(1, { 'log.retention.hours': '168' });
    await handle('billing', Orders);
    await api.publish(Orders, 1);
    await pass(8);
    await untilKept(Orders, 0);
  });

  it('yield to retention.bytes', async () => {
    const { api, admin, handle, pass, kept } = await startCluster();
    await handle('billing', Orders);
    await api.publish(Orders, 1);
    await pass(10);
    await api.publish(Orders, 2);
    (await admin.configs.alter([{ type: 'topic', name: 'orders', set: { 'retention.bytes': '1' } }])).check();
    await pass(10);
    expect(await kept(Orders)).toEqual([2]);
  });

  it('stay for the slowest of several groups on three brokers, also on the replicas that take over', async () => {
    const { cluster, api, handle, pass, kept, untilKept } = await startCluster(3);
    const services = ['audit', 'billing', 'mail', 'search', 'stock'];
    await api.publish(Orders, 1);
    await Promise.all(services.map((service) => handle(service, Orders, 1)));
    await pass(10);
    await api.publish(Orders, 2);
    await pass(30);
    for (const service of services.slice(1)) {
      await handle(service, Orders, 1);
      await pass(0);
      expect(await kept(Orders)).toEqual([2]);
    }
    await cluster.waitUntilHealthy();
    await cluster.crash(cluster.running.find((node) => node !== cluster.controller)!);
    expect(await handle('audit', Orders, 1)).toEqual([2]);
    await untilKept(Orders, 0);
  }, 120_000);
});

describe('events on a broker that is low on space', () => {
  const setSpace = (freeBytes: number, totalBytes: number) =>
    jest.spyOn(MemoryDisk.prototype, 'space').mockResolvedValue({ freeBytes, totalBytes });

  it.each([1, 3])(
    'expire by the plain retention before %d broker(s) reject a send, and their subscriber reports the loss',
    async (nodes) => {
      const { client, admin, start, handle, pass, kept, logger, deletions } = await startCluster(
        nodes,
        {},
        { maxBytes: 64 * MIB },
      );
      await handle('retired', Orders);
      const producer = client.producer();
      const send = async (megabytes: number, topic = 'orders') => {
        for (let at = 0; at < 2 * megabytes; at++) await producer.send({ topic, value: utf8('1'.padEnd(MIB / 2)) });
      };
      await send(30);
      await pass(10);
      await send(2);
      await pass(1);
      expect({ kept: (await kept(Orders)).length, deletions: deletions() }).toEqual({ kept: 64, deletions: [] });

      (await admin.topics.create([{ name: 'uploads', partitions: 1 }])).check();
      await send(19, 'uploads');
      await until('a replica has deleted events', () => deletions().length > 0, WAIT_MS);
      await pass(0);
      await send(20, 'uploads');
      expect(await kept(Orders)).toHaveLength(4);
      expect(deletions()[0]).toMatch(/topic orders .*orders\.retired.*groups delete/);

      const handler = (await start('retired')).bus.subscribe(Orders, () => {});
      await until('the loss is reported', () => handler.health().missed === 60, WAIT_MS);
      expect(logger.messages('error')).toEqual([expect.stringContaining('60')]);
    },
    90_000,
  );

  it.each([
    { freeGiB: 5.1, totalGiB: 1_000, left: [1] },
    { freeGiB: 5, totalGiB: 1_000, left: [] },
    { freeGiB: 1.1, totalGiB: 10, left: [1] },
    { freeGiB: 1, totalGiB: 10, left: [] },
  ])('leave $left with $freeGiB of $totalGiB GiB free', async ({ freeGiB, totalGiB, left }) => {
    setSpace(freeGiB * GIB, totalGiB * GIB);
    const { api, handle, pass, kept } = await startCluster();
    await handle('retired', Orders);
    await api.publish(Orders, 1);
    await pass(8);
    expect(await kept(Orders)).toEqual(left);
  });

  it('cause no warning if they were handled, and unfinished jobs stay', async () => {
    setSpace(GIB, 100 * GIB);
    const { api, start, handle, pass, kept, deletions } = await startCluster();
    const Mails = queue('mails', json<number>(), { sharing: 'partitions' });
    const sent: number[] = [];
    const worker = (await start('mailer')).bus.work(Mails, (id) => void sent.push(id));
    await worker.ready();
    worker.pause();
    await api.enqueue(Mails, 1);
    await api.publish(Orders, 1);
    await handle('billing', Orders, 1);
    await pass(30);
    expect({ kept: await kept(Orders), deletions: deletions() }).toEqual({ kept: [], deletions: [] });
    expect(await Array.fromAsync(api.history(Mails), ({ payload }) => payload)).toEqual([1]);
  });

  it('expire although the coordinators of their groups are unavailable', async () => {
    const { cluster, api, handle, pass, deletions } = await startCluster(3);
    await Promise.all(['audit', 'billing', 'mail', 'search', 'stock'].map((service) => handle(service, Orders)));
    await api.publish(Orders, 1);
    await pass(10);
    for (const node of cluster.running.slice(1)) await cluster.crash(node);
    setSpace(GIB, 100 * GIB);
    await until('the last replica has deleted events', () => deletions().length > 0, 60_000);
  }, 120_000);
});
