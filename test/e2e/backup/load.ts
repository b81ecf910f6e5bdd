import { expect } from '@jest/globals';
import { Bus } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { type Connection, afterTest } from './fixture.js';

/** Runs `step` with 0, 1, 2 and so on, until the returned function is called. */
export function repeat(step: (index: number) => Promise<unknown>) {
  const loop = { count: 0, isStopped: false };
  const running = (async () => {
    for (; !loop.isStopped; loop.count += 1) await step(loop.count);
  })();
  running.catch(() => {}); // `stop` reports it.
  return Object.assign(loop, { stop: () => ((loop.isStopped = true), running) });
}

/** Writes each number to two topics in one transaction, and aborts every third. */
export async function startTransfers({ client }: Connection, name: string) {
  const producer = client.producer({ transactionalId: name });
  await producer.initTransactions();
  return repeat(async (index) => {
    const commits = index % 3 !== 2;
    producer.beginTransaction();
    for (const topic of ['debits', 'credits']) await producer.send({ topic, value: `${name} ${index} ${commits}` });
    await (commits ? producer.commitTransaction() : producer.abortTransaction());
  });
}

/** Checks that each transfer is in both topics or in neither, and that no aborted one is visible. */
export async function expectWholeTransfers({ topics, values }: Connection, countMin: number) {
  for (const topic of ['debits', 'credits']) {
    await until('no transaction is open', async () => (await topics.openTransactions(topic)).length === 0, 30_000);
  }
  const debits = (await values('debits')).toSorted();
  expect((await values('credits')).toSorted()).toEqual(debits);
  expect(debits.length).toBeGreaterThan(countMin);
  expect(debits.filter((value) => value.endsWith('false'))).toEqual([]);
}

export async function startBus(bootstrap: string, addHandlers: (bus: Bus) => void = () => {}) {
  const engine = kafka({ brokers: bootstrap.split(',') });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  addHandlers(bus);
  afterTest(() => bus.close());
  await bus.start();
  return bus;
}
