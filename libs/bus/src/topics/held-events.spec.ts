import { afterEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import { versioned } from '../core/contracts/versioned.js';

const orders = () => topic('orders', json<number>(), { partitions: 1 });
const Orders = orders();
const [Placed, Paid] = [Orders.eventKind('placed', json<number>()), Orders.eventKind('paid', json<number>())];
const NewerPlaced = orders().eventKind('placed', versioned(json<number>()).next(json<string>(), String));

const harness = new BusWorld();
afterEach(() => harness.close());

it('says in health whether the wait for a kind is the only failure of a handler', async () => {
  const [old, next, newest] = [harness.bus(), harness.bus(), harness.bus()];
  const handler = old.subscribe(Placed, () => {});
  next.subscribe([Placed, Paid], () => {});
  await Promise.all([old.start(), newest.start()]);
  await old.prepared.send([await next.prepared.create(Paid, 1, { key: 'ada' })]);
  await harness.pass(30_000);
  expect(handler.health()).not.toHaveProperty('waitsOnlyForKind');
  await harness.pass(35_000);
  expect(handler.health()).toMatchObject({ state: 'failed', waitsOnlyForKind: true });

  await newest.publish(NewerPlaced, '2', { key: 'bob' });
  await harness.pass(5_000);
  expect(handler.health().reason).toMatch(/version.*their kind/s);
  expect(handler.health()).not.toHaveProperty('waitsOnlyForKind');
});
