import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  type ApacheKafka,
  type TestProcess,
  apacheKafkaVersion,
  describeUnless,
  startApacheKafka,
  startProcess,
  until,
  whyLeftOut,
} from '@trunkline/testing';
import { startTrunkline } from './trunkline-process.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 110;
const WAIT_MS = 90_000;

interface Order {
  readonly account: string;
  readonly step: number;
}
const Ordered = topic('ordered', json<Order>(), { partitions: 4 });
const Booked = topic('booked', json<Order>(), { partitions: 4 });

it('a broker without transactions is named at the start', async () => {
  const broker = await startTrunkline(PORT + 5);
  const engine = kafka({ brokers: [broker.bootstrap] });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  bus.subscribe(Ordered, () => {}, { transactional: true });
  const said = '[UNSUPPORTED] subscribe ordered: the engine kafka, or its broker, has no transactions';
  await expect(bus.start()).rejects.toThrow(said);
  await bus.close();
  await broker.close();
});

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'transactional handlers on Apache Kafka', () => {
  let server: ApacheKafka;
  const open: { close(): Promise<unknown> }[] = [];
  beforeAll(async () => {
    server = await startApacheKafka({ port: PORT });
  }, WAIT_MS);
  afterEach(async () => {
    for (const each of open.splice(0).toReversed()) await each.close();
  }, WAIT_MS);
  afterAll(() => server?.close(), WAIT_MS);

  function busOf(service: string): Bus {
    const engine = kafka({ brokers: [server.bootstrap] });
    const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom });
    open.push(bus);
    return bus;
  }

  it('pass each message on once while members are killed, and while one stands still and comes back', async () => {
    const member = (): Promise<TestProcess> =>
      startProcess('test/conformance/engines/transactional-member.mjs', [server.bootstrap]);
    const members = [await member(), await member()];
    open.push({ close: () => Promise.all(members.map((each) => each.kill())) });
    const bus = busOf('watch');
    const booked: Order[] = [];
    bus.subscribe(Booked, (order) => void booked.push(order));
    await bus.start();
    const accounts = Array.from({ length: 12 }, (_, index) => `account-${index}`);
    const steps = 60;
    const total = accounts.length * steps;
    const order = async (from: number, to: number): Promise<void> => {
      for (let step = from; step < to; step++) {
        await Promise.all(accounts.map((account) => bus.publish(Ordered, { account, step }, { key: account })));
      }
    };
    await order(0, 20);
    await until('some are booked', () => booked.length > total * 0.1, WAIT_MS);
    await members.shift()?.kill(); // In the middle of a transaction, or between two.
    members.push(await member());
    await order(20, 40);
    await until('more are booked', () => booked.length > total * 0.4, WAIT_MS);
    const [zombie] = members;
    zombie?.child.kill('SIGSTOP'); // Its partitions go to the other, who fences it.
    await order(40, steps);
    await until('all are booked', () => booked.length >= total, WAIT_MS);
    zombie?.child.kill('SIGCONT');
    await order(steps, steps + 1);
    await until('the last are booked', () => booked.length >= total + accounts.length, WAIT_MS);
    for (const account of accounts) {
      const passed = booked.filter((each) => each.account === account).map(({ step }) => step);
      expect(passed).toEqual(Array.from({ length: steps + 1 }, (_, step) => step));
    }
  }, 180_000);
});
