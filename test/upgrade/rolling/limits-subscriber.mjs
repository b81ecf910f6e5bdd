// A subscriber that is bundled with the sources of a release. It responds to each IPC message with its state.
import { Bus, json, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const [Orders, Marker] = ['orders', 'marker'].map((name) => topic(name, json()));
const engine = redis({ url: process.argv[2] });
const bus = new Bus({ service: 'billing', engine, clock: nodeClock, random: nodeRandom });
const [orders, marker] = [Orders, Marker].map((each) => bus.subscribe(each, () => {}));
await bus.start();

async function report() {
  const isPaused = await bus.group(Orders).isPaused();
  process.send({ marker: marker.health().state, state: orders.health().state, isPaused });
}
process.on('message', () => void report());
process.on('disconnect', () => process.exit());
await report();
