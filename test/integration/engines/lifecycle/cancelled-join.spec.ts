import { expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture, publish } from '../redis-fixture.js';

const fixture = new RedisFixture();

async function expectCancelled(engine: BusEngine): Promise<void> {
  await engine.ensure([{ channel: 'orders' }]);
  const seen: string[] = [];
  const mode = { kind: 'group', group: 'shop.orders' } as const;
  const options = { channels: ['orders'], mode, order: 'key', concurrency: 1, from: 'earliest' } as const;
  const [early, late] = [new AbortController(), new AbortController()];
  const joining = engine.subscribe({ ...options, signal: early.signal }, async () => void seen.push('cancelled'));
  early.abort();
  await expect(joining).rejects.toMatchObject({ code: 'CLOSED' });

  await engine.subscribe({ ...options, signal: late.signal }, async () => void seen.push('joined'));
  late.abort();
  await publish(engine, 'orders', ['placed']);
  await until('it has arrived', () => seen.length > 0);
  const members = await engine.capabilities.members.count('orders', mode.group);
  expect({ seen, members }).toEqual({ seen: ['joined'], members: 1 });
}

it('a signal cancels only a pending join on the broker', async () => {
  const engine = embedded({ memory: true });
  fixture.defer(() => engine.close());
  await engine.start();
  await expectCancelled(engine);
});

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  it('a signal cancels only a pending join', async () => {
    await expectCancelled(await fixture.engine({ url: (await fixture.server()).url }));
  });
});
