import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, type Message, combined, queue, text, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { KafkaEngine, kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import type { Network } from '@trunkline/kernel';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../redis-fixture.js';
import { type TcpRelay, startTcpRelay } from './tcp-relay.js';

const WAIT_MS = 40_000;
const Imports = queue('imports', text(), { tracked: true });
const Prices = topic('prices', text(), { partitions: 1 });
const fixture = new RedisFixture();

type Options = { readonly graceMs?: number };
type StartServer = (options: Options) => Promise<{ relay: TcpRelay; relayed: BusEngine; direct: BusEngine }>;

const startRedis: StartServer = async (options) => {
  const { url, port } = await fixture.server();
  const relay = await startTcpRelay(port);
  const relayed = redis({ ...options, durability: 'none', url: `redis://127.0.0.1:${relay.port}` });
  return { relay, relayed, direct: redis({ ...options, durability: 'none', url }) };
};

const startBroker: StartServer = async (options) => {
  const port = await freePort();
  const broker = embedded({ memory: true, listeners: `PLAINTEXT://127.0.0.1:${port}` });
  fixture.defer(() => broker.close());
  await broker.start();
  const relay = await startTcpRelay(port);
  const tcp = new NodeNetwork();
  const network: Network = {
    listen: (...args) => tcp.listen(...args),
    connect: (address, ...rest) => tcp.connect({ ...address, port: relay.port }, ...rest),
  };
  const settings = { ...options, brokers: [`127.0.0.1:${port}`] };
  return { relay, relayed: new KafkaEngine(settings, { network }), direct: kafka(settings) };
};

/** The relayed worker runs a job that ignores its signal. The other worker has a job that waits for the only permit. */
async function startWorkers(startServer: StartServer, options: Options) {
  const { relay, relayed, direct } = await startServer(options);
  fixture.defer(() => relay.cut());
  const events: string[] = [];
  let finish!: () => void;
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const handler = async (job: string, { signal }: Message): Promise<void> => {
    events.push(`start ${job}`);
    signal.addEventListener('abort', () => events.push(`abort ${job}`));
    await finished;
  };
  const start = async (engine: BusEngine, job: string): Promise<Bus> => {
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    fixture.defer(() => (finish(), bus.close()));
    bus.work(Imports, handler, { concurrency: 1, globalConcurrency: 1 });
    await bus.start();
    await bus.enqueue(Imports, job, { id: job });
    await until('the first job runs', () => events.length > 0, WAIT_MS);
    return bus;
  };
  await start(relayed, 'first');
  return { relay, events, finish, bus: await start(direct, 'second') };
}

function testPermits(startServer: StartServer): void {
  it('keeps its permit for the whole grace period, if it was just about to renew it', async () => {
    const [graceMs, renewalMs] = [4_000, 2_000];
    const { relay, relayed, direct } = await startServer({ graceMs });
    for (const engine of [relayed, direct]) {
      fixture.defer(() => engine.close());
      await engine.start({});
    }
    let sequence = 0;
    const terms = { group: 'imports.workers', limit: 1, inUse: 0, wanted: 1, leaseMs: 64_000, endsWithProcess: true };
    const acquire = ({ capabilities }: BusEngine, holderId: string) =>
      capabilities.permits!.update({ ...terms, holderId, sequence: sequence++ });
    await acquire(relayed, 'first');
    const renewedMs = performance.now();
    expect(await acquire(relayed, 'first')).toBe(1);
    await sleep(renewalMs);
    relay.cut();
    await until('the permit returns', async () => (await acquire(direct, 'second')) === 1, WAIT_MS);
    expect(performance.now() - renewedMs).toBeGreaterThan(renewalMs + graceMs - 10);
  });

  it('has its signal aborted before its permit returns', async () => {
    const { relay, events } = await startWorkers(startServer, {});
    relay.cut();
    await until('another run starts', () => events.length >= 3, WAIT_MS).finally(() => relay.restore());
    expect(events.slice(0, 2)).toEqual(['start first', 'abort first']);
  });

  it('keeps its job and its permit for 16 s with a longer graceMs, and then gives the permit back', async () => {
    const { relay, events, finish, bus } = await startWorkers(startServer, { graceMs: 60_000 });
    relay.cut();
    await sleep(16_000);
    expect(events).toEqual(['start first']);
    finish();
    await relay.restore();
    for (const id of ['first', 'second']) await bus.job(Imports, id).result({ timeoutMs: WAIT_MS });
    expect(events).toEqual(['start first', 'start second']);
  });
}

/** A subscriber runs an event that ignores its signal, and another holder asks for the only permit. */
async function startSubscriber(engine: BusEngine, direct: BusEngine, options: { broadcast?: true } = {}) {
  const signals: AbortSignal[] = [];
  let finish!: () => void;
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  fixture.defer(() => (finish(), bus.close()));
  const run = (_: string, { signal }: Message) => (signals.push(signal), finished);
  bus.subscribe(Prices, run, { globalConcurrency: 1, ...options });
  await bus.start();
  await bus.publish(Prices, 'first');
  const signal = await until('the event runs', () => signals[0], WAIT_MS);
  fixture.defer(() => direct.close());
  await direct.start({});
  let sequence = 0;
  const group = options.broadcast ? 'prices.shop.broadcast' : 'prices.shop';
  const terms = { group, holderId: 'other', limit: 1, inUse: 0, wanted: 1, leaseMs: 64_000 };
  const isPermitFree = async () =>
    (await direct.capabilities.permits!.update({ ...terms, sequence: sequence++ })) === 1;
  expect(await isPermitFree()).toBe(false);
  return { signal, isPermitFree };
}

function testSubscribers(startServer: StartServer): void {
  const withTopicsElsewhere = (rest: BusEngine) =>
    combined({ topics: embedded({ memory: true, set: { 'group.initial.rebalance.delay.ms': '0' } }), rest });

  it.each([
    ['its topic is on another server', withTopicsElsewhere, {}],
    ['it is a broadcast subscriber', (engine: BusEngine) => engine, { broadcast: true } as const],
  ])('has its signal aborted before its permit returns, if %s', async (_, wrap, options) => {
    const { relay, relayed, direct } = await startServer({});
    fixture.defer(() => relay.cut());
    const { signal, isPermitFree } = await startSubscriber(wrap(relayed), direct, options);
    relay.cut();
    await until('the permit returns', isPermitFree, WAIT_MS).finally(() => relay.restore());
    expect(String(signal.reason)).toContain('its globalConcurrency permit could not be renewed for 9500 ms');
  });

  it('keeps running through a short outage, and a block that outlasts the grace period', async () => {
    const { relay, relayed, direct } = await startServer({ graceMs: 8_000 });
    fixture.defer(() => relay.cut());
    const { signal, isPermitFree } = await startSubscriber(withTopicsElsewhere(relayed), direct);
    relay.cut();
    await sleep(2_500);
    await relay.restore();
    await sleep(3_000);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 8_500);
    await sleep(3_000);
    expect({ isAborted: signal.aborted, isFree: await isPermitFree() }).toEqual({ isAborted: false, isFree: false });
  });
}

describe("a subscriber that is cut off from Trunkline's broker", () => testSubscribers(startBroker));
describeUnless(whyLeftOut('redis-server'), 'a subscriber that is cut off from Redis', () =>
  testSubscribers(startRedis),
);
describe("a worker that is cut off from Trunkline's broker", () => testPermits(startBroker));
describeUnless(whyLeftOut('redis-server'), 'a worker that is cut off from Redis', () => testPermits(startRedis));
