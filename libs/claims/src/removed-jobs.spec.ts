import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type Bus, Reject, queue, text } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { BusWorld, until } from '@trunkline/test-support';
import { type StoredClaims, claimCheck } from './claim-check.js';
import type { PayloadStore } from './payload-store.js';

const Print = queue('print', text(), { tracked: true, result: text() });

let objects: Map<string, Uint8Array>;
let world: BusWorld;
let claims: StoredClaims;
let bus: Bus;

const store: PayloadStore = {
  put: async (key, payload) => void objects.set(key, payload),
  get: async (key, maxBytes) => objects.get(key)?.slice(0, maxBytes),
  delete: async (key) => void objects.delete(key),
  list: async () => [],
};
const contents = (): string[] => [...objects.values()].map((bytes) => fromUtf8(bytes));

beforeEach(async () => {
  [objects, world] = [new Map(), new BusWorld({ jobStore: true })];
  claims = claimCheck({ store, clock: world.clock, thresholdBytes: 0 });
  bus = world.bus('shop', { claims });
  await bus.start();
});
afterEach(() => world.close());

it('replaces the payload and the result of a removed job with tombstones', async () => {
  bus.work(Print, (page) => `printed ${page}`);
  const job = bus.job(Print, (await bus.enqueue(Print, 'diagnosis')).id);
  await job.result();
  expect(contents()).toEqual(['diagnosis', 'printed diagnosis']);
  await job.remove();
  expect(contents()).toEqual(['removed', 'removed']);
});

it('removes only a payload of the given queue, and only once', async () => {
  const tickets = [];
  for (const queue of [undefined, 'other', 'print']) tickets.push(await claims.put(utf8(`of ${queue}`), { queue }));
  const removed = [];
  for (const ticket of [...tickets, tickets[2]!, { ...tickets[2]!, key: '../secret' }])
    removed.push(await claims.removeUnused(ticket, { queue: 'print' }));
  expect(removed).toEqual([false, false, true, false, false]);
  expect(contents()).toEqual(['of undefined', 'of other', 'removed']);
});

it('keeps the payload of a failed job whose dead letter stays open', async () => {
  bus.work(Print, () => Promise.reject(new Reject('no paper')));
  await bus.enqueue(Print, 'diagnosis');
  await until('it has failed', async () => (await bus.jobs(Print).counts()).failed === 1);
  expect(await bus.jobs(Print).clean({ state: 'failed' })).toBe(1);
  expect(contents()).toEqual(['diagnosis']);
});
