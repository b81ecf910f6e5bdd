// One process that publishes and consumes keyed events, which rotate through `kinds` kinds. With 0, the topic is plain.
import { json, topic } from '@trunkline/bus';
import { createBus } from '../lib/create-bus.mjs';
import { Arrivals, args, sendToParent, timeOperations } from '../lib/measure.mjs';

const { port, kinds, inFlight } = args();
const Orders = topic(`orders-${kinds}`, json());
const contracts =
  kinds === 0 ? [Orders] : Array.from({ length: kinds }, (_, at) => Orders.eventKind(`status-${at}`, json()));
const PADDING = 'x'.repeat(80);
const KEYS = 997;

const bus = createBus({ service: `shop-${kinds}`, port });
const arrivals = new Arrivals();
let misrouted = 0;
for (const [at, contract] of contracts.entries()) {
  bus.subscribe(contract, ({ id }) => {
    if (id % contracts.length !== at) misrouted += 1;
    arrivals.markArrived(id);
  });
}
await bus.start();

async function roundTrip(id) {
  const arrived = arrivals.waitFor(id);
  await bus.publish(contracts[id % contracts.length], { id, p: PADDING }, { key: `order-${id % KEYS}` });
  await arrived;
}

process.on('message', async ({ count }) => {
  const before = process.cpuUsage();
  const { perSecond } = await timeOperations(count, inFlight, roundTrip);
  const { user, system } = process.cpuUsage(before);
  if (misrouted > 0) throw new Error(`${misrouted} events reached the handler of another kind`);
  sendToParent({ perSecond, cpuUs: (user + system) / count });
});
sendToParent('up');
