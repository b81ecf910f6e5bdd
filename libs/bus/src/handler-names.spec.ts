import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from './core/contracts/codec.js';
import { call, topic } from './core/contracts/contract.js';
import { every } from './queues/schedules/recurrence.js';

it('finds every handler by the name that health shows', () => {
  const bus = new BusWorld().bus('shop');
  const Orders = topic('orders', json());
  const handlers = [
    bus.subscribe(topic('prices', json()), () => {}, { group: 'mail' }),
    bus.subscribe(topic('flags', json()), () => {}, { broadcast: true }),
    bus.schedule('report', every(60_000), () => {}),
    bus.respondStream(call.stream('scan', { request: json(), item: json() }), () => []),
    bus.subscribe(Orders, () => {}, { group: 'mail' }),
    bus.subscribe(Orders, () => {}),
    bus.subscribe(Orders, () => {}, { broadcast: true }),
  ];
  const names = bus.health().lanes.map(({ name }) => name);
  expect(names.map((name) => handlers.indexOf(bus.handler(name)!))).toEqual([0, 1, 2, 3, 4, 5, 6]);
  expect(names.slice(0, 3)).toEqual(['subscribe prices', 'subscribe flags', 'work shop.report.schedule']);
  expect(names.slice(4)).toEqual(['subscribe orders mail', 'subscribe orders', 'subscribe orders broadcast']);
  expect(bus.handler('schedule report') === handlers[2]).toBe(true);
});
