import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { Bus, type BusOptions, call, combined, queue, text, topic } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/kafka-client';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  apacheKafkaVersion,
  describeUnless,
  startApacheKafka,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { Redis } from 'ioredis';
import { lastValueFrom } from 'rxjs';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 186;
const RABBITMQ = { replaces: Transport.RMQ, channelNames: { prefix: '' } } as const;
const WAIT_MS = 90_000;
jest.setTimeout(300_000);

const startServers = async () => ({ topics: await startApacheKafka({ port: PORT }), rest: await startRedis() });
let servers: Awaited<ReturnType<typeof startServers>>;
const opened: { close(): Promise<unknown> }[] = [];

const onKafka = () => kafka({ brokers: [servers.topics.bootstrap] });
const onRedis = () => redis({ url: servers.rest.url });
const onBoth = () => combined({ topics: onKafka(), rest: onRedis() });

function createBus(options: Partial<BusOptions> = {}) {
  const bus = new Bus({ service: 'shop', engine: onBoth(), clock: nodeClock, random: nodeRandom, ...options });
  opened.push(bus);
  return bus;
}

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()) ?? whyLeftOut('redis-server'), 'combined', () => {
  beforeAll(async () => void (servers = await startServers()));
  afterEach(() => Promise.all(opened.splice(0).map((each) => each.close())));
  afterAll(() => Promise.all([servers.topics.close(), servers.rest.close()]));

  it.each([
    ['its own bus', undefined],
    ['a bus on Redis', onRedis],
    ['a bus on another broker', () => embedded({ memory: true })],
  ])("rejects a transactional handler's send to another server through %s", async (title, engine) => {
    const name = title.replaceAll(' ', '-');
    const [Paid, Ship] = [topic(`${name}.paid`, text(), { partitions: 1 }), queue(`${name}.ship`, text())];
    const bus = createBus();
    const sender = engine === undefined ? bus : createBus({ engine: engine() });
    let runs = 0;
    const options = { transactional: true };
    const handler = bus.subscribe(Paid, (order, cause) => (runs++, sender.enqueue(Ship, order, { cause })), options);
    await Promise.all([bus.start(), sender.start()]);
    await bus.publish(Paid, 'a');
    await until('the handler has failed', () => handler.health().deadLettered === 1, WAIT_MS);
    const first = async () => {
      for await (const { error } of bus.deadLetters(`${Paid.name}.shop`).list()) return error;
      return undefined;
    };
    expect(JSON.stringify(await until('the letter is committed', first, WAIT_MS))).toContain('omit cause');
    expect(runs).toBe(1);
    expect(await sender.backlog(Ship)).toMatchObject({ jobs: 0 });
  });

  it('rejects a transactional worker at start-up', async () => {
    const bus = createBus();
    bus.work(queue('bill', text()), () => {}, { transactional: true });
    await expect(bus.start()).rejects.toThrow(/UNSUPPORTED.*the redis engine/);
  });

  it('finds the client of each engine', async () => {
    const bus = createBus();
    await bus.start();
    expect(bus.native()).toBeInstanceOf(KafkaClient);
    expect(await bus.native(Redis).ping()).toBe('PONG');
  });

  it('counts the urgent and delayed jobs that a service has sent to Kafka', async () => {
    const Mail = queue('mail', text(), { priorities: true });
    const [other, bus] = [createBus({ engine: onKafka() }), createBus()];
    await other.start();
    for (const options of [{}, { priority: 'high' }, { delayMs: 3_600_000 }] as const)
      await other.enqueue(Mail, 'a', options);
    bus.work(Mail, () => {});
    await bus.start();
    expect(await until('it is reported', () => bus.health().notices, WAIT_MS)).toEqual([
      expect.stringContaining('queue mail also exists on the kafka engine (topics), with 3 unfinished job(s)'),
    ]);
  });

  it.each([
    ['records', {}, {}],
    ['routed', RABBITMQ, RABBITMQ],
    ['mixed', RABBITMQ, {}],
  ] as const)('carries the events and requests of a transport: %s', async (name, ofServer, ofClient) => {
    const seen: unknown[] = [];
    @Controller()
    class Handlers {
      @MessagePattern(`${name}.double`)
      double({ amount }: { amount: number }) {
        seen.push(amount);
        return { amount: amount * 2 };
      }

      @EventPattern(`${name}.note`)
      note({ amount }: { amount: number }) {
        seen.push(amount);
      }
    }
    @Module({ controllers: [Handlers] })
    class App {}
    const strategy = new TrunklineServer({ service: name, engine: onBoth(), ...ofServer });
    const app = await NestFactory.createMicroservice(App, { strategy, logger: false });
    const client = new TrunklineClient({ service: `${name}-client`, engine: onBoth(), ...ofClient });
    opened.push(app, client);
    await app.listen();
    await lastValueFrom(client.emit(`${name}.note`, { amount: 1 }));
    await lastValueFrom(client.emit(`${name}.double`, { amount: 2 }));
    expect(await lastValueFrom(client.send(`${name}.double`, { amount: 3 }))).toEqual({ amount: 6 });
    await until('all are handled', () => seen.length >= 3, WAIT_MS);
    expect(seen).toHaveLength(3);
    const onRest = servers.rest.cli('keys', `*${name}.*`);
    expect({ events: onRest.includes('.note'), requests: onRest.includes('.double') }).toEqual({
      events: false,
      requests: name !== 'records',
    });
  });

  it.each([
    ['rest', 'redis', ['event']],
    ['topics', 'kafka', ['job', 'request']],
  ] as const)('keeps using the other server while %s is down, and recovers', async (role, engine, working) => {
    const [Event, Job] = [topic(`${role}.event`, text()), queue(`${role}.job`, text())];
    const Echo = call(`${role}.echo`, { request: text(), reply: text() });
    const seen: string[] = [];
    const bus = createBus();
    bus.subscribe(Event, (value) => void seen.push(`event ${value}`));
    bus.work(Job, (value) => void seen.push(`job ${value}`));
    bus.respond(Echo, (value) => String(seen.push(`request ${value}`)));
    await bus.start();
    const senders = (from: Bus, value: string) => ({
      event: () => from.publish(Event, value),
      job: () => from.enqueue(Job, value),
      request: () => from.request(Echo, value),
    });
    const exchange = async (from: Bus, value: string, kinds: readonly ('event' | 'job' | 'request')[]) => {
      await Promise.all(kinds.map((kind) => senders(from, value)[kind]()));
      await until(`${value} is handled`, () => kinds.every((kind) => seen.includes(`${kind} ${value}`)), WAIT_MS);
    };
    await exchange(bus, 'before', ['event', 'job', 'request']);

    await servers[role].kill();
    const late = createBus({ service: 'late', connectInBackground: true });
    try {
      const stuck = senders(bus, 'stuck')[role === 'rest' ? 'job' : 'event'];
      stuck().catch(() => {});
      await exchange(bus, 'during', working);
      const received: string[] = [];
      late.subscribe(Event, (value) => void received.push(value));
      await late.start();
      await exchange(late, 'late', working);
      if (role === 'rest') await until('the new subscriber runs', () => received.includes('late'), WAIT_MS);
      for (const each of [bus, late])
        await until('health names it', () => each.health().reason?.includes(`${engine} engine (${role})`), WAIT_MS);
      await exchange(bus, 'reported', working);
    } finally {
      await servers[role].start();
    }
    await until('both are up', () => [bus, late].every((each) => each.health().status === 'up'), WAIT_MS);
    await exchange(late, 'after', ['event', 'job', 'request']);
    const unaffected = seen.filter((run) => working.some((kind) => run.startsWith(kind)));
    expect(unaffected).toHaveLength(5 * working.length);
  });
});
