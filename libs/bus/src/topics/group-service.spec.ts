import { afterEach, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import type { BusOptions } from '../core/options/bus-options.js';
import { topicPattern } from './topic-pattern.js';

const Orders = topic('orders', text());
const ignore = (): void => {};
const buses: Bus[] = [];
let store = new MemoryStore();
afterEach(async () => {
  await Promise.all(buses.splice(0).map((bus) => bus.close()));
  store = new MemoryStore();
});

function createBus(service: string, options: Partial<BusOptions> = {}): Bus {
  const engine = new MemoryEngine({ store });
  buses.push(new Bus({ service, engine, clock: nodeClock, random: nodeRandom, ...options }));
  return buses.at(-1)!;
}

it("a handler's groupService overrides the bus's, and both get the environment's prefix", () => {
  const bus = createBus('store', { groupService: 'shop', channelNames: { prefix: 'qa.' } });
  bus.subscribe(Orders, ignore);
  bus.subscribe(Orders, ignore, { groupService: 'crm', group: 'mail' });
  expect(bus.health().lanes.map(({ name, group }) => ({ name, group }))).toEqual([
    { name: 'subscribe qa.orders', group: 'qa.orders.qa.shop' },
    { name: 'subscribe qa.orders of qa.crm.mail', group: 'qa.orders.qa.crm.mail' },
  ]);
  expect(bus.group(Orders).name).toBe('qa.orders.qa.shop');
});

it.each([
  [{}, { groupService: 'shop' }],
  [{ group: 'mail' }, { groupService: 'shop.mail' }],
])('rejects %j beside %j, because they are one group', (first, second) => {
  const bus = createBus('shop');
  bus.subscribe(Orders, ignore, first);
  expect(() => bus.subscribe(Orders, ignore, second)).toThrow('set the group option on the new handler');
});

it.each(['', 'a b', 7, null] as never[])('rejects the groupService %j', (groupService) => {
  expect(() => createBus('shop', { groupService })).toThrow(/MISUSE.*groupService/);
  expect(() => createBus('shop').subscribe(Orders, ignore, { groupService })).toThrow(/MISUSE.*groupService/);
});

it("a moved pattern with from: 'latest' reads a topic that was created while it was stopped", async () => {
  const seen: string[] = [];
  const Tenants = topicPattern(/^tenant\./, text());
  const [shop, web, depot] = [createBus('shop'), createBus('web'), createBus('depot')];
  shop.subscribe(Tenants, ignore, { from: 'latest' });
  await Promise.all([shop.start(), web.start()]);
  await shop.drain();
  await web.publish(topic('tenant.a', text()), 'first');
  depot.subscribe(Tenants, (event) => void seen.push(event), { from: 'latest', groupService: 'shop' });
  await depot.start();
  expect(await until('the event is handled', () => seen[0])).toBe('first');
});
