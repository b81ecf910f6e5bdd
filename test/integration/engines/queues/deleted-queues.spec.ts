import { expect, it } from '@jest/globals';
import { Bus, every } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const WAIT_MS = 30_000;

it('continues a schedule after the queue of its ticks was deleted', async () => {
  const broker = await EmbeddedBroker.start({ memory: true });
  const engine = new KafkaEngine({ brokers: [broker.bootstrap] });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  try {
    let lastMs = 0;
    bus.schedule('report', every(1_000), ({ atMs }) => void (lastMs = atMs));
    await bus.start();
    await until('a run', () => lastMs > 0, WAIT_MS);
    (await engine.native().admin().topics.delete(['shop.tl-schedules'])).check();
    const deletedMs = Date.now();
    await until('a later run', () => lastMs > deletedMs + 2_000, WAIT_MS);
    expect(bus.health().status).toBe('up');
  } finally {
    await bus.close();
    await broker.close();
  }
});
