// For `small-heap.spec.ts`: sends messages without awaiting them, and prints how many ended in which way.
import { setImmediate as nextTick } from 'node:timers/promises';
import { Bus, json, queue, topic } from 'trunkline/bus';
import { redis } from 'trunkline/redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const { url, count, stalledPid, kind } = JSON.parse(process.argv[2]);
const Track = queue('clicks.track', json());
const Exports = queue('exports', json(), { tracked: true });
const [Orders, Unused] = ['orders', 'unused'].map((name) => topic(name, json()));
const lines = Array.from({ length: 100 }, (_, n) => ({ sku: `article-number-${n}`, quantity: 2, price: 19.9, tax: 1 }));
const order = JSON.stringify({ lines });
const bus = new Bus({
  service: 'api',
  engine: redis({ url, durability: 'none' }),
  clock: nodeClock,
  random: nodeRandom,
});
await bus.start();
await Promise.all([bus.enqueue(Track, {}), bus.enqueue(Exports, {}), bus.publish(Orders, {})]);

const sendOne = {
  job: (id) => bus.enqueue(Track, { id, path: '/products/anvil' }),
  'tracked job': (id) => bus.enqueue(Exports, { id }, { id: `export-${id}` }),
  'large event': () => bus.publish(Orders, JSON.parse(order)),
  'first large event': () => bus.publish(Unused, JSON.parse(order)),
}[kind];
const outcomes = { stored: 0, OVERLOADED: 0 };
const send = (id) =>
  sendOne(id).then(
    () => void (outcomes.stored += 1),
    ({ code }) => void (outcomes[code] = (outcomes[code] ?? 0) + 1),
  );

if (stalledPid === undefined) await Promise.all(Array.from({ length: count }, (_, id) => send(id)));
else {
  process.kill(stalledPid, 'SIGSTOP');
  for (let id = 0; id < count; id++) {
    void send(id);
    if (id % 250 === 0) await nextTick();
  }
}
console.log(JSON.stringify(outcomes));
process.exit(0);
