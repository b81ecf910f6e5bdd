import { expect, it } from '@jest/globals';
import { Bus, json, queue, topic } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Reports = queue('reports', json<number>(), { tracked: true, partitions: 4 });
const Placed = topic('placed', json<number>(), { partitions: 1 });
/** The first send of a handler is written at once, and later ones are buffered until the commit. */
const EVENTS = 6;

it.each([
  ['without a key', () => ({})],
  ['with a key', (order: number) => ({ key: `key-${order}` })],
])('jobs %s that a transactional handler enqueues under one id are one job', async (_, optionsOf) => {
  const broker = await EmbeddedBroker.start({ memory: true });
  const engine = broker.engine();
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  bus.subscribe(
    Placed,
    async (order, cause) => void (await bus.enqueue(Reports, order, { id: 'same', cause, ...optionsOf(order) })),
    { transactional: true },
  );
  bus.declare([Reports]);
  try {
    await bus.start();
    for (let order = 0; order < EVENTS; order++) await bus.publish(Placed, order);
    let partitions: number[] = [];
    await until('all records are committed', async () => {
      partitions = await Array.fromAsync(
        readHistory({ engine, clock: nodeClock }, Reports.name),
        (each) => each.partition,
      );
      return partitions.length === EVENTS;
    });
    expect(new Set(partitions)).toEqual(new Set([0]));
    await until('the job waits', async () => (await bus.jobs(Reports).counts()).waiting > 0);
    expect(await bus.jobs(Reports).counts()).toMatchObject({ waiting: 1 });
  } finally {
    await bus.close();
    await broker.close();
  }
});
