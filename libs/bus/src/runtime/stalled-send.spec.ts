import { expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock } from '@trunkline/platform';
import { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';

const Orders = topic('orders', text());

it('does not count a blocked event loop as the wait of a send', async () => {
  const timers = new VirtualClock();
  let blockedMs = 0;
  const clock = {
    nowMs: () => timers.nowMs() + blockedMs,
    monotonicMs: () => timers.monotonicMs() + blockedMs,
    after: timers.after.bind(timers),
  };
  const engine = new MemoryEngine({ clock });
  const bus = new Bus({ service: 'shop', engine, clock, announcements: false });
  await bus.start();
  await bus.publish(Orders, 'first');
  const response = Promise.withResolvers<void>();
  jest.spyOn(engine, 'publish').mockReturnValueOnce(response.promise);
  const sending = bus.publish(Orders, 'second');
  await timers.pass(0);

  blockedMs = 20_000;
  await timers.pass(1_000);
  expect(bus.health().status).toBe('up');
  await timers.pass(14_000);
  expect(bus.health()).toMatchObject({ status: 'down', reason: expect.stringContaining('a send to orders') });
  response.resolve();
  await sending;
  expect(bus.health().status).toBe('up');
  await bus.close();
});
