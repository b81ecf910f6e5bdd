import { describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, call, json } from '@trunkline/bus';
import { Admin } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort, until, whyLeftOut } from '@trunkline/test-support';
import { firstValueFrom, timeout } from 'rxjs';
import { RedisFixture } from '../redis-fixture.js';

const Double = call('double', { request: json<number>(), reply: json<number>(), redeliver: true });
const Count = call.stream('count', { request: json<number>(), item: json<number>() });
const RECOVERY_MS = 25_000;
const TEST_MS = 90_000;

const fixture = new RedisFixture();

async function startBroker() {
  const options = { memory: true, listeners: `PLAINTEXT://127.0.0.1:${await freePort()}` };
  let broker = await EmbeddedBroker.start(options);
  fixture.defer(() => broker.close());
  const engine = () => kafka({ brokers: [broker.bootstrap] });
  const operator = engine();
  fixture.defer(() => operator.close());
  await operator.start();
  const restart = async (): Promise<void> => {
    await broker.close();
    broker = await EmbeddedBroker.start(options);
  };
  return { engine, restart, topics: new Admin(operator.native().cluster).topics };
}

/** Starts two responders, and a caller that has made one routed call, and so does not read its inbox yet. */
async function startServices(engine: () => BusEngine) {
  const create = (service: string) =>
    new Bus({ service, engine: engine(), clock: nodeClock, random: nodeRandom, logger: fixture.logger });
  const [caller, responders] = [create('shop'), [create('math'), create('math')]];
  const buses = [caller, ...responders];
  fixture.defer(() => Promise.all(buses.map((bus) => bus.close())));
  const runs: number[] = [];
  for (const bus of responders) {
    bus.respond(Double, (number) => {
      runs.push(number);
      return 2 * number;
    });
    bus.respondStream(Count, async function* (last) {
      for (let number = 1; number <= last; number++) yield number;
    });
  }
  await Promise.all(buses.map((bus) => bus.start()));
  await caller.request(Double, 1);
  const healthy = () => until('all are up', () => buses.every((bus) => bus.health().status === 'up'), RECOVERY_MS);
  const callAgain = async () => {
    const reply = await caller.request(Double, 2, { timeoutMs: RECOVERY_MS });
    const items: number[] = [];
    for await (const item of caller.requestStream(Count, 3, { timeoutMs: RECOVERY_MS })) items.push(item);
    return { reply, items, runs };
  };
  return { healthy, callAgain };
}

const WORKING = { reply: 4, items: [1, 2, 3], runs: [1, 2] };

describe('a broker that returns empty', () => {
  it(
    'gets the topics of calls and the inboxes back before anything is sent',
    async () => {
      const { engine, restart, topics } = await startBroker();
      const { healthy, callAgain } = await startServices(engine);
      await restart();
      for (const topic of ['double', 'double.control', 'count', 'count.control', 'shop.inbox', 'math.inbox'])
        await until(
          `${topic} is back`,
          async () => (await topics.list()).some(({ name }) => name === topic),
          RECOVERY_MS,
        );
      await healthy();
      expect(await callAgain()).toEqual(WORKING);
    },
    TEST_MS,
  );

  it(
    'gets the reply topic of a transport client back',
    async () => {
      const { engine, restart } = await startBroker();
      const server = new TrunklineServer({ service: 'math', engine: engine(), logger: fixture.logger });
      const client = new TrunklineClient({ service: 'shop', engine: engine(), logger: fixture.logger });
      fixture.defer(() => Promise.all([client.close(), server.close()]));
      server.addHandler('double', async ({ number }: { number: number }) => ({ number: 2 * number }));
      await new Promise((resolve) => void server.listen(resolve));
      const double = (number: number) => firstValueFrom(client.send('double', { number }).pipe(timeout(RECOVERY_MS)));
      expect(await double(1)).toEqual({ number: 2 });
      await restart();
      expect(await double(2)).toEqual({ number: 4 });
    },
    TEST_MS,
  );

  it(
    'serves a call that is made immediately',
    async () => {
      const { engine, restart } = await startBroker();
      const { healthy, callAgain } = await startServices(engine);
      await restart();
      expect(await callAgain()).toEqual(WORKING);
      await healthy();
    },
    TEST_MS,
  );
});

it(
  'a caller restores an inbox that was deleted before it first read it',
  async () => {
    const { engine, topics } = await startBroker();
    const { callAgain } = await startServices(engine);
    await topics.delete(['shop.inbox']);
    expect(await callAgain()).toEqual(WORKING);
  },
  TEST_MS,
);

describeUnless(whyLeftOut('redis-server'), 'a Redis that returns empty', () => {
  it(
    'serves calls again',
    async () => {
      const server = await fixture.server('--save', '');
      const { healthy, callAgain } = await startServices(() => redis({ url: server.url, durability: 'none' }));
      await server.kill();
      await server.start();
      await healthy();
      expect(await callAgain()).toEqual(WORKING);
    },
    TEST_MS,
  );
});
