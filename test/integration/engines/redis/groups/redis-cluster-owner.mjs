// A worker and a subscriber on Redis Cluster, whose handlers never end.
// Usage: redis-cluster-owner.mjs NODE GRACE_MS
import { Bus, queue, text, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const [node, graceMs] = process.argv.slice(2);
const engine = redis({ nodes: [node], partitions: 1, graceMs: Number(graceMs) });
const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
const hold = (value) => new Promise(() => console.log(value));
bus.work(queue('renders', text()), hold);
bus.subscribe(topic('orders', text()), hold);
await bus.start();
console.log('ready');
