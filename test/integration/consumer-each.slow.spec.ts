import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger, sleep } from '@trunkline/kernel';
import { crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { InProcessNetwork, startTestBroker, until } from '@trunkline/test-support';

let test: Awaited<ReturnType<typeof startTestBroker>>;
let client: KafkaClient;
beforeEach(async () => {
  const network = new InProcessNetwork();
  test = await startTestBroker({ network, config: { 'group.initial.rebalance.delay.ms': '0' } });
  const { host, port } = test.broker.addresses[0]!.advertised;
  const ports = { network, clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
  client = new KafkaClient({ bootstrap: `${host}:${port}` }, ports);
  (await client.admin().topics.create([{ name: 'orders', partitions: 1 }])).check();
  await client.producer().sendAll(['a', 'b', 'c', 'd'].map((value) => ({ topic: 'orders', value })));
});
afterEach(async () => {
  await client.close();
  await test.stop();
});

async function member(options = {}) {
  const consumer = client.consumer({ reset: 'earliest', ...options });
  await consumer.subscribe({ groupId: 'mail', topics: ['orders'] });
  return consumer;
}

async function committed() {
  const partition = { topic: 'orders', partition: 0 };
  const groups = await client.admin().groups.listOffsets([{ groupId: 'mail', partitions: [partition] }]);
  return groups.value('mail').value(partition)?.offset;
}

it('delivers a record again after its handler has thrown, and does not commit it', async () => {
  const consumer = await member();
  const seen: number[] = [];
  const handle = ({ offset }: { offset: number }): void => {
    seen.push(offset);
    if (offset === 2) throw new Error('the database is down');
  };
  await expect(consumer.each(handle)).rejects.toThrow('the database is down');
  await expect(consumer.each(handle)).rejects.toThrow('the database is down');
  await consumer.close();
  expect({ seen, committed: await committed() }).toEqual({ seen: [0, 1, 2, 2], committed: 2 });
});

it.each([
  ['returns', 2],
  ['throws', 1],
])('waits at a close for a handler that %s', async (outcome, expected) => {
  const consumer = await member();
  const running = consumer.each(async ({ offset }) => {
    if (offset === 0) return;
    void consumer.close();
    await sleep(nodeClock, 200);
    if (outcome === 'throws') throw new Error('the database is down');
  });
  await Promise.allSettled([running]);
  await consumer.close();
  expect(await committed()).toBe(expected);
});

it('commits the finished records although a handler outlasts the close', async () => {
  const consumer = await member();
  await consumer.each(async ({ offset }) => {
    if (offset === 2) await consumer.close(1_000);
  });
  expect(await committed()).toBe(2);
});

it.each([
  ['returns', 2],
  ['throws', 1],
])('commits a running record on request only if it succeeds: its handler %s', async (outcome, after) => {
  const consumer = await member({ autoCommitIntervalMs: 0 });
  let during: number | undefined;
  const running = consumer.each(async ({ offset }) => {
    if (offset === 0) return;
    await consumer.commit();
    during = await committed();
    void consumer.close();
    if (outcome === 'throws') throw new Error('the database is down');
  });
  await Promise.allSettled([running]);
  await consumer.close();
  expect({ during, after: await committed() }).toEqual({ during: 1, after });
});

it('commits while no records arrive', async () => {
  const consumer = await member({ autoCommitIntervalMs: 200 });
  const running = consumer.each(() => {});
  await until('all are committed', async () => (await committed()) === 4);
  await consumer.close();
  await expect(running).resolves.toBeUndefined();
});

it('rejects a missing handler, and another read beside a running one', async () => {
  const consumer = await member();
  await expect(consumer.each(undefined as never)).rejects.toThrow('each() needs a function');
  await expect(consumer.each(() => consumer.poll(0))).rejects.toThrow('a handler of each() is still running');
});
