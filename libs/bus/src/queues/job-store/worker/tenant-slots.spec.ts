import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { createRemoteBus } from '../../../../test/remote-bus.js';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

const Render = queue('render', json<number>(), { tracked: true });
const SLOTS = 8;
const LONG_MS = 300;

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => Promise.all([world.close(), world.pass(LONG_MS + 100)]));

/** A bus whose claims take 2 ms. Its settlements reach the store as fast, but take 8 ms to be confirmed. */
function distantBus() {
  const pass = (ms: number) => sleep(world.clock, ms);
  return createRemoteBus(world, {
    worker: (inner) => ({
      claim: (...args) => pass(1).then(() => inner.claim(...args).finally(() => pass(1))),
      settle: (settlements) => pass(1).then(() => inner.settle(settlements).finally(() => pass(7))),
    }),
  });
}

it.each([1, 2])("gives long jobs half the slots of %i workers beside another tenant's short ones", async (workers) => {
  const buses = Array.from({ length: workers }, distantBus);
  await Promise.all(buses.map((bus) => bus.start()));
  for (let at = 0; at < 400; at++) await buses[0].enqueue(Render, 8 + (at % 5), { tenant: 'short' });
  for (let at = 0; at < 40; at++) await buses[0].enqueue(Render, LONG_MS + at, { tenant: 'long' });
  let [long, short] = [0, 0];
  const render = async (ms: number) => {
    if (ms >= LONG_MS) long += 1;
    await sleep(world.clock, ms);
    if (ms >= LONG_MS) long -= 1;
    else short += 1;
  };
  for (const bus of buses) bus.work(Render, render, { concurrency: SLOTS / workers });
  // The first long jobs are leased before their length is known.
  await world.pass(2.5 * LONG_MS);
  expect(long).toBe(SLOTS / 2);
  expect(short).toBeGreaterThan(100);
});
