// A service with default settings whose subscriber ignores its signal. The event `block MS` blocks the event loop, and
// `wait` runs until SIGUSR2. SIGHUP publishes the event, and then one with the same key.
// Usage: slow-subscriber.mjs ADDRESS TOPIC EVENT [GRACE_MS], where ADDRESS is a Redis URL, a broker or `embedded`
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, text, topic } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const [address, name, firstEvent, graceMs] = process.argv.slice(2);

async function createEngine() {
  if (address === 'embedded') return (await import('@trunkline/engine-embedded')).embedded({ memory: true });
  if (address.startsWith('redis:')) return (await import('@trunkline/engine-redis')).redis({ url: address });
  return (await import('@trunkline/engine-kafka')).kafka({
    brokers: [address],
    ...(graceMs && { graceMs: Number(graceMs) }),
  });
}

const Events = topic(name, text(), { partitions: 1 });
const logger = { debug() {}, info() {}, warn: console.log, error: console.log };
const bus = new Bus({ service: 'shop', engine: await createEngine(), clock: nodeClock, random: nodeRandom, logger });
const released = new Promise((resolve) => process.on('SIGUSR2', resolve));
bus.subscribe(Events, async (event) => {
  console.log(`started ${event}`);
  const [action, ms] = event.split(' ');
  if (action === 'wait') await released;
  if (action === 'block') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(ms));
  await sleep(50); // Overdue timers run before the handler returns.
});
process.on('SIGHUP', () => {
  for (const event of [firstEvent, 'next']) void bus.publish(Events, event, { key: 'k' });
});
process.on('SIGTERM', () => void bus.close().then(() => process.exit()));
await bus.start();
console.log('ready');
