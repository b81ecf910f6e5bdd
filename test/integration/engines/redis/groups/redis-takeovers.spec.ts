import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { RetryLater, text, topic } from '@trunkline/bus';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, crashOwner } from '../../redis-fixture.js';

const Orders = topic('orders', text(), { partitions: 1 });
const LEASE = 'tl:{orders/0}:lease:orders.shop';

describeUnless(whyLeftOut('redis-server'), 'takeovers of a partition on Redis', () => {
  const fixture = new RedisFixture();

  it('are charged to the poison event, not to those that wait or that ran beside it', async () => {
    const server = await fixture.server();
    const bus = fixture.bus({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    const attempts: Record<string, number[]> = { postponed: [], blocked: [], slow: [], poison: [], last: [] };
    const handler = bus.subscribe(Orders, async (event, { attempt, signal }) => {
      attempts[event]!.push(attempt);
      if (event === 'postponed') throw new RetryLater(3_600_000);
      if (event === 'poison') crashOwner(server, LEASE);
      if (event === 'poison' || (event === 'slow' && attempt < 3)) await once(signal, 'abort');
    });
    await bus.start();
    await bus.publish(Orders, 'postponed', { key: 'a' });
    await until('the retry is committed', () => server.cli('hget', LEASE, 'progress').includes('[[0,2,'));
    for (const [event, key] of Object.entries({ blocked: 'a', slow: 'b', poison: 'c', last: 'c' }))
      await bus.publish(Orders, event, { key });

    await until('the event after the poison event has run', () => attempts['last']!.length > 0, 20_000);
    expect(attempts).toEqual({
      postponed: [1],
      blocked: [],
      slow: [1, 1, 2, 3],
      poison: [1, 1, 2, 3, 4, 5],
      last: [1],
    });
    expect(handler.health().deadLettered).toBe(1);
  });

  it('blame no later event if the owners were idle', async () => {
    const server = await fixture.server();
    server.cli('hset', LEASE, 'member', 'other', 'fence', '1', 'untilMs', '1');
    const bus = fixture.bus({ url: server.url, graceMs: 1_000, defaultLeaseMs: 1_000 });
    const attempts: number[] = [];
    const handler = bus.subscribe(Orders, (_event, { attempt }) => void attempts.push(attempt));
    await bus.start();
    for (let crashes = 0; crashes < 5; crashes++) {
      crashOwner(server, LEASE);
      await until('the lease is taken over', () => server.cli('hget', LEASE, 'member').trim() !== 'other');
    }
    await bus.publish(Orders, 'order');
    await until('the event has ended', () => attempts.length + handler.health().deadLettered === 1);
    expect(attempts).toEqual([1]);
    expect(fixture.warnings).not.toContain('running a message again');
  });

  it('do not count the recorded starts again after an earlier release has owned the partition', async () => {
    const server = await fixture.server();
    const left = ['progress', '[0,[],[]]', 'crashes', '["first",[0],[[0,1]]]'];
    server.cli('hset', LEASE, 'member', 'second', 'fence', '1', 'untilMs', '1', ...left);
    const bus = fixture.bus({ url: server.url });
    const attempts: number[] = [];
    bus.subscribe(Orders, (_event, { attempt }) => void attempts.push(attempt));
    await bus.start();
    await bus.publish(Orders, 'order');
    await until('the event has run', () => attempts.length === 1);
    expect(attempts).toEqual([2]);
    await until('the record is removed', () => server.cli('hexists', LEASE, 'crashes').trim() === '0');
  });

  it('report only the event that a closing owner gave up', async () => {
    const server = await fixture.server();
    const [first, second] = [fixture.bus({ url: server.url }), fixture.bus({ url: server.url })];
    const runs: string[] = [];
    first.subscribe(Orders, (event) => new Promise<void>(() => runs.push(event)));
    await first.start();
    for (const event of ['running', 'waiting']) await first.publish(Orders, event, { key: 'a' });
    await until('the event runs', () => runs.length === 1);
    await first.close(0);
    second.subscribe(Orders, (event) => void runs.push(event));
    await second.start();
    await until('both events have run', () => runs.length === 3);
    expect(fixture.warnings.match(/running a message again.*/g)).toEqual([expect.stringContaining('was aborted')]);
  });
});
