import { afterAll, expect, it } from '@jest/globals';
import { Bus, json, queue, topic } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';

const WAIT_MS = 60_000;
const Orders = topic('orders', json<number>());
const Mail = queue('mail', json<number>());

let cluster: EmbeddedCluster;
let bus: Bus;
afterAll(() => bus?.close().finally(() => cluster.close()), WAIT_MS);

it('stays up, and warns of no lease, while three brokers restart gracefully in turn', async () => {
  cluster = await EmbeddedCluster.start({ nodes: 3, memory: true });
  const logger = new RecordingLogger();
  bus = new Bus({ service: 'shop', engine: cluster.kafka(), clock: nodeClock, random: nodeRandom, logger });
  const ran = new Set<number>();
  bus.subscribe(Orders, (id) => void ran.add(id));
  bus.work(Mail, (id) => void ran.add(id));
  await bus.start();
  await until('the bus is up', () => bus.health().status === 'up', WAIT_MS);

  const reasons = new Set<string | undefined>();
  const check = setInterval(() => {
    const { status, reason, lanes } = bus.health();
    if (status === 'down') reasons.add(reason ?? lanes.find((lane) => lane.reason)?.reason);
  }, 20);
  let sent = 0;
  try {
    for (const node of cluster.nodes) {
      await cluster.restart(node);
      await cluster.waitUntilHealthy();
      await Promise.all([bus.publish(Orders, ++sent), bus.enqueue(Mail, ++sent)]);
      await until('all have run', () => ran.size === sent, WAIT_MS);
    }
  } finally {
    clearInterval(check);
  }
  const warnings = logger.messages('warn').filter((message) => message.includes('leases'));
  expect({ reasons: [...reasons], warnings }).toEqual({ reasons: [], warnings: [] });
}, 240_000);
