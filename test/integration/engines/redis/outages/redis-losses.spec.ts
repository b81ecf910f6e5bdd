import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, type RedisServer, startRedis, whyLeftOut } from '@trunkline/test-support';
import { DAY_MS, LossFixture, testExpiredLetters, testMissedEvents } from '../../losses.js';

const logOf = (channel: string): string => `tl:{${channel}/0}:log`;

describeUnless(whyLeftOut('redis-server'), 'losses on Redis', () => {
  let server: RedisServer;
  beforeAll(async () => void (server = await startRedis()));
  afterAll(() => server.close());
  const fixture = new LossFixture({
    engine: (retentionMs) => redis({ url: server.url, ...(retentionMs && { retentionMs }) }),
    deleteBefore: async (channel, offset) => void server.cli('xtrim', logOf(channel), 'minid', String(offset + 1)),
    seek: async (channel, group, offset) => void server.cli('xgroup', 'setid', logOf(channel), group, String(offset)),
    retentionOf: async (channel) => Number(server.cli('hget', `tl:{${channel}}:about`, 'retentionMs')),
    setRetention: async (channel, ms) => void server.cli('hset', `tl:{${channel}}:about`, 'retentionMs', String(ms)),
  });
  testMissedEvents(fixture);
  testExpiredLetters(fixture);

  it('reports the unread events of a stream that has expired, and that a sender has created again', async () => {
    await fixture.handle([0]);
    await fixture.publish(1, 2);
    server.cli('pexpire', logOf(fixture.orders.name), '0');
    await fixture.publish(3);
    expect((await fixture.handle([4])).seen).toEqual([3, 4]);
    server.cli('pexpire', logOf(fixture.orders.name), '0');
    await fixture.handle([5]);
    expect(fixture.reports).toEqual(['missed 2 messages']);
  });

  it('reports nothing for superseded values of a compacted topic', async () => {
    fixture.orders = topic('prices', json<number>(), { partitions: 1, compact: true });
    await fixture.handle([0]);
    await fixture.publish(1, 2);
    await fixture.server.deleteBefore('prices', 2);
    expect((await fixture.handle([3])).seen).toEqual([2, 3]);
    expect(fixture.reports).toEqual([]);
  });

  it('trims dead letters by their stored retention, not by the one that a process has cached', async () => {
    const [channel, engine] = ['cached.workers.dead', fixture.server.engine()];
    await engine.start();
    await engine.ensure([{ channel, partitions: 1, retentionMs: 7 * DAY_MS }]);
    server.cli('xadd', logOf(channel), `1-${Date.now() - 8 * DAY_MS}`, 'v', 'old');
    server.cli('set', `tl:{${channel}/0}:end`, '1');
    await fixture.server.setRetention(channel, 366 * DAY_MS);
    await engine.publish([{ channel, value: new Uint8Array(1), headers: new Map() }]);
    await engine.close(); // It trims what it has written to.
    expect(Number(server.cli('xlen', logOf(channel)))).toBe(2);
  });

  it('postpones the expiry of markers that an earlier release wrote', async () => {
    const markers = logOf(`${fixture.group}.redriven`);
    await fixture.handle([-1, 0]);
    await fixture.operator.deadLetters(fixture.group).discard(0);
    server.cli('pexpire', markers, String(7 * DAY_MS));
    await (await fixture.start()).checked();
    expect(Number(server.cli('pttl', markers))).toBeGreaterThan(43 * DAY_MS);
  });
});
