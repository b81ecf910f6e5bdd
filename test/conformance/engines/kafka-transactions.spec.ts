import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  type TestProcess,
  apacheKafkaVersion,
  describeUnless,
  startApacheKafka,
  startProcess,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { describeTransactionBatches } from './transaction-batches.js';
import { WITHOUT_VERIFICATION, describeTransactionCommands } from './transaction-commands.js';
import { startTrunkline } from './trunkline-process.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 110;
const WAIT_MS = 90_000;

interface Order {
  readonly account: string;
  readonly step: number;
}
const Ordered = topic('ordered', json<Order>(), { partitions: 4 });
const Booked = topic('booked', json<Order>(), { partitions: 4 });

const SETTINGS = {
  ...WITHOUT_VERIFICATION,
  'group.initial.rebalance.delay.ms': '0',
  'group.min.session.timeout.ms': '1000',
};

interface Server {
  readonly bootstrap: string;
  close(): Promise<unknown>;
}

describe('transactional handlers on a Trunkline broker', () =>
  describeTransactions(() => startTrunkline(PORT + 5, SETTINGS)));

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'transactional handlers on Apache Kafka', () =>
  describeTransactions(() => startApacheKafka({ port: PORT, properties: SETTINGS })),
);

function describeTransactions(startServer: () => Promise<Server>): void {
  let server: Server;
  const open: { close(): Promise<unknown> }[] = [];
  beforeAll(async () => {
    server = await startServer();
  }, WAIT_MS);
  afterEach(async () => {
    for (const each of open.splice(0).toReversed()) await each.close();
  }, WAIT_MS);
  afterAll(() => server?.close(), WAIT_MS);

  describe('batches', () => describeTransactionBatches(() => server.bootstrap));
  describe('the CLI', () => describeTransactionCommands(() => server.bootstrap));

  function createBus(service: string): Bus {
    const engine = kafka({ brokers: [server.bootstrap] });
    const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom });
    open.push(bus);
    return bus;
  }

  it('forward each message exactly once while members are killed, suspended and resumed', async () => {
    const startMember = (): Promise<TestProcess> =>
      startProcess('test/conformance/engines/transactional-member.mjs', [server.bootstrap]);
    const members = [await startMember(), await startMember()];
    open.push({ close: () => Promise.all(members.map((each) => each.kill())) });
    const bus = createBus('watch');
    const booked: Order[] = [];
    bus.subscribe(Booked, (publishOrders) => void booked.push(publishOrders));
    await bus.start();
    const accounts = Array.from({ length: 12 }, (_, index) => `account-${index}`);
    const steps = 60;
    const total = accounts.length * steps;
    const publishOrders = async (from: number, to: number): Promise<void> => {
      for (let step = from; step < to; step++) {
        await Promise.all(accounts.map((account) => bus.publish(Ordered, { account, step }, { key: account })));
      }
    };
    await publishOrders(0, 20);
    await until('some orders are booked', () => booked.length > total * 0.1, WAIT_MS);
    await members.shift()?.kill(); // The member dies inside a transaction or between two.
    members.push(await startMember());
    await publishOrders(20, 40);
    await until('more orders are booked', () => booked.length > total * 0.4, WAIT_MS);
    const [zombie] = members;
    zombie?.child.kill('SIGSTOP'); // The other member takes over its partitions and fences it.
    await publishOrders(40, steps);
    await until('all orders are booked', () => booked.length >= total, WAIT_MS);
    zombie?.child.kill('SIGCONT');
    await publishOrders(steps, steps + 1);
    await until('the last orders are booked', () => booked.length >= total + accounts.length, WAIT_MS);
    for (const account of accounts) {
      const passed = booked.filter((each) => each.account === account).map(({ step }) => step);
      expect(passed).toEqual(Array.from({ length: steps + 1 }, (_, step) => step));
    }
  }, 180_000);
}
