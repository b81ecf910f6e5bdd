import { afterEach, expect, it } from '@jest/globals';
import { Bus, text, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Paid = topic('paid', text(), { partitions: 1 });
const Shipped = topic('shipped', text(), { partitions: 1 });

const open: { close(): Promise<unknown> }[] = [];
afterEach(async () => {
  for (const each of open.splice(0).toReversed()) await each.close();
});

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true });
  open.push(broker);
  return broker.bootstrap;
}

function createBus(address: string) {
  const bus = new Bus({ service: 'shop', engine: kafka({ brokers: [address] }), clock: nodeClock, random: nodeRandom });
  open.push(bus);
  return bus;
}

/** A transactional handler of `bus` sends through `second`, and then through its own bus. */
async function sendThrough(bus: Bus, second: Bus) {
  const [shipped, errors] = [[] as string[], [] as string[]];
  bus.subscribe(Shipped, (value) => void shipped.push(value));
  bus.subscribe(
    Paid,
    async (_, cause) => {
      await second.publish(Shipped, 'second', { cause }).catch((reason) => errors.push(reason.message));
      await bus.publish(Shipped, 'own', { cause });
    },
    { transactional: true },
  );
  await Promise.all([bus.start(), second.start()]);
  await bus.publish(Paid, 'a');
  await until('the transaction is committed', () => shipped.includes('own'));
  return { shipped, errors };
}

it('rejects a send through a bus on another cluster that has the same topic', async () => {
  expect(await sendThrough(createBus(await startBroker()), createBus(await startBroker()))).toEqual({
    shipped: ['own'],
    errors: [expect.stringMatching(/UNSUPPORTED.*shipped: is on another cluster.*omit cause/)],
  });
});

it('commits a send through a bus with another address of the same cluster', async () => {
  const address = await startBroker();
  const outcome = await sendThrough(createBus(address), createBus(address.replace('127.0.0.1', 'localhost')));
  expect(outcome).toEqual({ shipped: ['second', 'own'], errors: [] });
});
