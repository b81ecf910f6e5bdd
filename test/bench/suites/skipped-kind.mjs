// What Redis sends to a fleet whose subscribers have skipped a kind of event. Each instance has connections of its own,
// as in a separate process.
import { setTimeout as sleep } from 'node:timers/promises';
import { json, queue, topic } from '@trunkline/bus';
import { Redis } from 'ioredis';
import { createBus } from '../lib/create-bus.mjs';
import { median, scaled, timeOperations } from '../lib/measure.mjs';
import { hasRedis, startRedis } from '../lib/servers.mjs';

const INSTANCES_PER_SERVICE = 2;
const WORKERS_PER_INSTANCE = 10;
const SKIPPED_EVENTS = 40;
/** Each instance publishes this often, so that its announcements keep changing. */
const VISIT_GAP_MS = 2_500;
const SETTLE_MS = 5_000;
/** It covers the longest period of a report. */
const MEASURED_MS = 20_000;

const Orders = topic('orders', json());
const Visits = topic('visits', json());
const [Placed, Cancelled] = ['placed', 'cancelled'].map((kind) => Orders.eventKind(kind, json()));

function createInstance(port, index) {
  const service = `service-${Math.floor(index / INSTANCES_PER_SERVICE)}`;
  const bus = createBus({ system: 'redis', port, service });
  for (let at = 0; at < WORKERS_PER_INSTANCE; at++) bus.work(queue(`${service}.queue-${at}`, json()), () => {});
  return { bus, subscriber: bus.subscribe(Placed, () => {}) };
}

async function kilobytesPerSecond(count, options) {
  const server = await startRedis();
  const client = new Redis({ host: '127.0.0.1', port: server.port });
  const sentBytes = async () => Number(/total_net_output_bytes:(\d+)/.exec(await client.info('stats'))[1]);
  const instances = Array.from({ length: count }, (_, index) => createInstance(server.port, index));
  const publish = (index, ...event) => instances[index % count].bus.publish(...event);
  let visits;
  try {
    await timeOperations(count, 8, (index) => instances[index].bus.start());
    await sleep(scaled(SETTLE_MS, options));
    await timeOperations(SKIPPED_EVENTS, 8, (index) => publish(index, Cancelled, index, { key: `key-${index}` }));
    visits = setInterval(() => instances.forEach((_, index) => void publish(index, Visits, 1)), VISIT_GAP_MS);
    await sleep(SETTLE_MS);
    const skipped = instances.reduce(
      (sum, { subscriber }) => sum + (subscriber.health().skippedKinds?.cancelled ?? 0),
      0,
    );
    if (skipped < (SKIPPED_EVENTS * count) / INSTANCES_PER_SERVICE)
      throw new Error('not every service skipped the kind');
    const [before, durationMs] = [await sentBytes(), scaled(MEASURED_MS, options)];
    await sleep(durationMs);
    return ((await sentBytes()) - before) / durationMs;
  } finally {
    clearInterval(visits);
    await Promise.all(instances.map(({ bus }) => bus.close()));
    client.disconnect();
    await server.stop();
  }
}

export async function skippedKindSuite(report, runs, options) {
  if (!hasRedis()) return console.log('left out: redis-server is missing (apt-get install redis-server)');
  const [few, many] = [[], []];
  for (let run = 0; run < runs; run++) {
    few.push(await kilobytesPerSecond(4, options));
    many.push(await kilobytesPerSecond(40, options));
  }
  report.add({
    name: 'redis, bytes sent after a skipped kind with 40 instances',
    unit: 'kB/s',
    ours: median(many),
    yardstickName: '4 instances',
    yardstick: median(few),
    goal: { atMost: 15, aim: 10 },
  });
}
