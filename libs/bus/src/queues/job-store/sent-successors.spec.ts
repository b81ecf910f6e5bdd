import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';

const Syncs = queue('syncs', text(), { tracked: true, result: text() });
const RUN_MS = 1_000;

let world: BusWorld;
let api: Bus;
let other: Bus;

beforeEach(async () => {
  world = new BusWorld();
  const { store, clock } = world;
  api = world.bus('api', { engine: new MemoryEngine({ store, clock }) });
  other = world.bus('other', { engine: new MemoryEngine({ store, clock }) });
  other.work(Syncs, (payload) => sleep(clock, RUN_MS).then(() => payload));
  await Promise.all([api.start(), other.start()]);
});
afterEach(() => world.close());

async function enqueue(bus: Bus, payload: string, ifExists: 'skip' | 'replace' | 'after', delayMs = 0) {
  await bus.enqueue(Syncs, payload, { id: 'a', ifExists, delayMs });
  await world.clock.pass(10);
}

async function result() {
  const waiting = api.job(Syncs, 'a').result();
  await world.clock.pass(3 * RUN_MS);
  return await waiting;
}

it.each(['skip', 'replace'] as const)('returns the result of a job that was added later with %s', async (ifExists) => {
  await enqueue(api, 'finished', 'after');
  await world.clock.pass(RUN_MS);
  await enqueue(api, 'own', ifExists);
  await enqueue(other, 'successor', 'after');
  expect(await result()).toBe('own');
});

it('returns the result of the waiting job that made a later successor unnecessary', async () => {
  await enqueue(api, 'finished', 'after');
  await world.clock.pass(RUN_MS);
  await enqueue(other, 'waiting', 'skip', 100);
  await enqueue(api, 'dropped', 'after');
  await world.clock.pass(200);
  await enqueue(other, 'successor', 'after');
  expect(await result()).toBe('waiting');
});

it('follows the job that has the id once it has returned the result of its own', async () => {
  await enqueue(api, 'own', 'after');
  expect(await result()).toBe('own');
  await enqueue(other, 'running', 'skip');
  await enqueue(other, 'successor', 'after');
  expect(await result()).toBe('running');
});

it('still waits for its successor after an enqueue that was skipped', async () => {
  await enqueue(other, 'running', 'skip');
  await enqueue(api, 'own', 'after');
  await enqueue(api, 'skipped', 'skip');
  expect(await result()).toBe('own');
});
