import { afterEach, expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import { text } from '../../core/contracts/codec.js';
import { topic } from '../../core/contracts/contract.js';
import type { EngineAdmin } from '../../core/engine.js';
import { Reject, TrunklineError } from '../../core/errors/error.js';

const DAY_MS = 86_400_000;
const Orders = topic('orders', text(), { partitions: 1 });

let world: BusWorld;
afterEach(() => world.close());

/** A subscriber with two dead letters. */
async function setUp() {
  world = new BusWorld();
  const [logger, engine] = [new RecordingLogger(), new MemoryEngine({ store: world.store, clock: world.clock })];
  const bus = world.bus('shop', { engine, logger });
  const handler = bus.subscribe(Orders, () => Promise.reject(new Reject('a bug')));
  await bus.start();
  for (const order of ['a', 'b']) await bus.publish(Orders, order);
  await world.pass(2_000);
  const stored = () => world.store.partitionsOf('orders.shop.dead')[0]!.count;
  return { bus, handler, logger, stored, admin: engine.capabilities.admin as Required<EngineAdmin> };
}

it('deletes a dead letter a week after it was resolved, and does not report it as expired', async () => {
  const { bus, handler, stored } = await setUp();
  await world.pass(3 * DAY_MS);
  await bus.deadLetters('orders.shop').discard(0);
  await world.pass(7 * DAY_MS - 1_000);
  expect(stored()).toBe(2);
  await world.pass(2 * DAY_MS);
  expect(stored()).toBe(1);
  expect(handler.health()).not.toHaveProperty('expiredDeadLetters');
});

it('warns once, and stays healthy, if the server refuses to delete', async () => {
  const { bus, logger, admin } = await setUp();
  jest.spyOn(admin, 'deleteBefore').mockRejectedValue(new TrunklineError('ENGINE_REFUSED', 'denied'));
  await bus.deadLetters('orders.shop').discard(0);
  await world.pass(10 * DAY_MS);
  expect(logger.messages('warn')).toEqual([expect.stringContaining('closed dead letters cannot be deleted')]);
  expect(bus.health().status).toBe('up');
});
