import { expect, it } from '@jest/globals';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, collect, publish } from '../../redis-fixture.js';

const LOG = 'tl:{orders/0}:log';
const group = (name: string) => ({ kind: 'group', group: name }) as const;

describeUnless(whyLeftOut('redis-server'), 'a Redis partition that is idle for its retention', () => {
  const fixture = new RedisFixture();

  /** Leaves two groups without members on a stream that has expired. */
  const expired = async (beforeExpiry: readonly string[] = ['ping']) => {
    const server = await fixture.server();
    const options = { url: server.url, replayMs: 0, maxReplayMessages: 0 };
    const engine = await fixture.engine(options);
    await engine.ensure([{ channel: 'orders' }]);
    const readers = [
      await collect(engine, 'orders', group('audit')),
      await collect(engine, 'orders', group('billing')),
    ];
    await publish(engine, 'orders', ['old']);
    await until('both groups have it', () => readers.every(({ values }) => values.length === 1));
    for (const { subscription } of readers) await subscription.close(5_000);
    server.cli(...beforeExpiry);
    await engine.close();
    server.cli('pexpire', LOG, '1');
    await until('the stream has expired', () => server.cli('exists', LOG).trim() === '0');
    return { start: () => fixture.engine(options) };
  };

  it.each(['a sender', 'another group'])('keeps the position of an absent group when %s re-creates it', async (by) => {
    const { start } = await expired();
    const first = await start();
    if (by === 'a sender') await publish(first, 'orders', ['new']);
    const audit = await collect(first, 'orders', group('audit'));
    if (by !== 'a sender') await publish(first, 'orders', ['new']);
    await publish(first, 'orders', ['newer']);
    await until('the present group has them', () => audit.values.includes('newer'));
    await first.close(); // Trims what every group has.
    const second = await start();
    const billing = await collect(second, 'orders', group('billing'));
    await publish(second, 'orders', ['last']);
    await until('the returning group has the last one', () => billing.values.includes('last'));
    expect(audit.values).toEqual(['new', 'newer']);
    expect(billing.values).toEqual(['new', 'newer', 'last']);
  });

  it('does not restore a group that was destroyed', async () => {
    const { start } = await expired(['xgroup', 'destroy', LOG, 'audit']);
    const engine = await start();
    await publish(engine, 'orders', ['new']);
    const [orders] = await engine.overview();
    expect(orders?.groups).toEqual([{ group: 'billing', lag: 1, members: 0, sharing: 'partitions' }]);
  });
});
