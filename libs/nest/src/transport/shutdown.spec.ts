import 'reflect-metadata';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { type BeforeApplicationShutdown, Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Ctx, MessagePattern, Payload, Transport } from '@nestjs/microservices';
import { MemoryEngine } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { BusWorld, RecordingLogger, until } from '@trunkline/test-support';
import { NEVER, concat, lastValueFrom, of } from 'rxjs';
import { TrunklineModule } from '../index.js';
import { TrunklineClient, type TrunklineContext, TrunklineServer, TrunklineTransportModule } from './index.js';

it.each([{}, { replaces: Transport.NATS } as const])(
  'lets requests outlast a shutdown, ends streams: %j',
  async (mode) => {
    const world = new BusWorld();
    const { clock } = world;
    const logger = new RecordingLogger();
    const events: string[] = [];
    let started = 0;
    @Controller()
    class Reports {
      @MessagePattern('careful')
      async careful(@Payload() ms: string, @Ctx() { message }: TrunklineContext) {
        started++;
        await sleep(clock, Number(ms), message.signal);
        events.push('careful');
        return message.signal.aborted ? 'half' : 'done';
      }
      @MessagePattern('careless')
      async careless(ms: string) {
        started++;
        await sleep(clock, Number(ms));
        events.push('careless');
        return 'done';
      }
      @MessagePattern('feed')
      feed() {
        started++;
        return concat(of('first'), NEVER);
      }
      async onModuleDestroy() {
        events.push('hook');
        await sleep(clock, 3_000);
      }
    }
    @Module({ imports: [TrunklineTransportModule], controllers: [Reports] })
    class App {}
    const engine = new MemoryEngine({ clock });
    const strategy = new TrunklineServer({ service: 'reports', engine, clock, logger, ...mode });
    const client = new TrunklineClient({ service: 'shop', engine, ...mode });
    const app = await NestFactory.create(App, { logger: false });
    app.connectMicroservice({ strategy });
    await app.init();
    await app.startAllMicroservices();
    const send = (pattern: string, ms: number) => lastValueFrom(client.send(pattern, ms));
    const responses = Promise.allSettled([send('careful', 18_000), send('careless', 27_000), send('feed', 0)]);
    await until('all are running', () => started === 3);
    await Promise.all([app.close(), world.pass(60_000)]);
    await client.close();
    expect(await responses).toMatchObject([{ value: 'done' }, { value: 'done' }, { reason: { retriable: true } }]);
    expect(events.slice(0, 3)).toEqual(['careful', 'hook', 'careless']);
    expect(logger.lines.map(({ message }) => message)).toContainEqual(
      expect.stringMatching(/careless: still.*drainMs/),
    );
  },
);

it('does not count the shutdown of an earlier application towards the deadline of a client', async () => {
  const world = new BusWorld();
  const { clock } = world;
  const offsetMs = nodeClock.monotonicMs() + 60_000;
  const time = jest.spyOn(nodeClock, 'monotonicMs').mockImplementation(() => offsetMs + clock.monotonicMs());
  await new TrunklineServer({ service: 'earlier', engine: new MemoryEngine({ clock }), clock }).close();
  await world.pass(26_000);

  const [engine, logger] = [new MemoryEngine({ clock }), new RecordingLogger()];
  const publish = engine.publish.bind(engine);
  engine.publish = (messages) => sleep(clock, 5_000).then(() => publish(messages));
  const client = new TrunklineClient({ service: 'shop', engine, clock, logger });
  const emitted = lastValueFrom(client.emit('signed', 'a')).then(() => 'stored', String);
  await Promise.all([client.close(), world.pass(10_000)]);
  time.mockRestore();
  expect([await emitted, logger.lines]).toEqual(['stored', []]);
});

it.each([{}, { replaces: Transport.NATS } as const])('closes a client that is still connecting: %j', async (mode) => {
  const world = new BusWorld();
  const { clock } = world;
  const engine = new MemoryEngine({ clock });
  jest.spyOn(engine, 'start').mockImplementationOnce(() => sleep(clock, 60_000));
  const client = new TrunklineClient({ service: 'shop', engine, clock, ...mode });
  const connecting = client.connect().catch((reason: unknown) => reason);
  const onClosed = jest.fn();
  void client.close().then(onClosed);
  await world.pass(10_000);
  expect(onClosed).toHaveBeenCalled();

  const again = client.connect();
  await world.pass(60_000);
  expect(await connecting).toMatchObject({ code: 'CLOSED' });
  expect(client.connect()).toBe(again);
  await lastValueFrom(client.emit('signed', 'a'));
  await Promise.all([client.close(), world.pass(1_000)]);
});

it('lets the call of an HTTP request outlast the deadline while the server responds', async () => {
  const world = new BusWorld();
  const { clock } = world;
  const client = new TrunklineClient({
    service: 'shop',
    engine: new MemoryEngine({ clock }),
    clock,
    timeoutMs: 50_000,
  });
  const outcome = lastValueFrom(client.send('slow', 1)).catch((reason: unknown) => reason);
  (client as unknown as BeforeApplicationShutdown).beforeApplicationShutdown();
  await world.pass(60_000);
  expect(await outcome).toMatchObject({ code: 'TIMED_OUT' });
  await Promise.all([client.close(), world.pass(1_000)]);
});

describe('while the server is slow', () => {
  let world: BusWorld;
  let processTimeMs = nodeClock.monotonicMs();
  // The process's time follows the virtual clock, and starts long after the shutdown of any earlier test.
  beforeEach(() => {
    world = new BusWorld();
    processTimeMs += 1_000_000;
    jest.spyOn(nodeClock, 'monotonicMs').mockImplementation(() => processTimeMs + world.clock.monotonicMs());
  });
  afterEach(() => void jest.restoreAllMocks());

  /** Closes an application whose hook waits for an emit, as Nest waits for an HTTP request. */
  async function closeWhileEmitting(Client: typeof TrunklineClient, isProvider: boolean, drainMs?: number) {
    const { clock } = world;
    const [engine, logger] = [new MemoryEngine({ clock }), new RecordingLogger()];
    engine.publish = () => new Promise(() => {});
    Object.assign(engine.capabilities, { hasChannel: () => new Promise(() => {}) });
    const client = new Client({ service: 'shop', engine, clock, logger });
    const module = drainMs
      ? TrunklineModule.forRoot({ service: 'shop', engine: new MemoryEngine(), drainMs })
      : TrunklineTransportModule;
    let outcome: { code: string; seconds: number } | undefined;
    @Module(isProvider ? { providers: [{ provide: 'client', useValue: client }] } : { imports: [module] })
    class App {
      async beforeApplicationShutdown() {
        const sinceMs = clock.monotonicMs();
        const { code } = await lastValueFrom(client.emit('signed', 'a')).catch((reason: unknown) => reason);
        outcome = { code, seconds: Math.floor((clock.monotonicMs() - sinceMs) / 1_000) };
      }
    }
    const app = await NestFactory.createApplicationContext(App, { logger: false });
    void app.close('SIGTERM');
    await world.pass(60_000);
    await Promise.all([client.close(), world.pass(60_000)]);
    return outcome;
  }
  const GIVEN_UP = { code: 'CLOSED', seconds: 27 };

  it.each([true, false])('gives up an emit at the deadline (the client is a provider: %s)', async (isProvider) => {
    expect(await closeWhileEmitting(TrunklineClient, isProvider)).toEqual(GIVEN_UP);
  });

  it('waits as long as the drainMs of the module', async () => {
    expect(await closeWhileEmitting(TrunklineClient, false, 40_000)).toEqual({ ...GIVEN_UP, seconds: 42 });
  });

  it('does not count the shutdown of an earlier application', async () => {
    await (await NestFactory.createApplicationContext(TrunklineTransportModule, { logger: false })).close();
    await world.pass(26_000);
    expect(await closeWhileEmitting(TrunklineClient, false)).toEqual(GIVEN_UP);
  });

  it('gives up the emit of a subclass, and calls its own hook', async () => {
    const signals: string[] = [];
    class Subclass extends TrunklineClient {
      beforeApplicationShutdown(signal: string) {
        signals.push(signal);
      }
    }
    expect(await closeWhileEmitting(Subclass, true)).toEqual(GIVEN_UP);
    expect(signals).toEqual(['SIGTERM']);
  });

  it.each([true, false])('stores a late emit if the server responds (awaited: %s)', async (isAwaited) => {
    const { clock } = world;
    const [engine, logger] = [new MemoryEngine({ clock }), new RecordingLogger()];
    const publish = engine.publish.bind(engine);
    engine.publish = (messages) => sleep(clock, 15_000).then(() => publish(messages));
    const client = new TrunklineClient({ service: 'shop', engine, clock, logger });
    let emitted: Promise<string> | undefined;
    @Module({ imports: [TrunklineTransportModule], providers: [{ provide: 'client', useValue: client }] })
    class App {
      async onModuleDestroy() {
        await sleep(clock, 24_000);
        emitted = lastValueFrom(client.emit('signed', 'a')).then(() => 'stored', String);
        await (isAwaited ? emitted : sleep(clock, 5_000));
        await client.close();
      }
    }
    const app = await NestFactory.createApplicationContext(App, { logger: false });
    await Promise.all([app.close(), world.pass(60_000)]);
    expect({ emitted: await emitted, lines: logger.lines }).toEqual({ emitted: 'stored', lines: [] });
  });

  it('leaves a client alone once an application has closed', async () => {
    const { clock } = world;
    const engine = new MemoryEngine({ clock });
    const publish = engine.publish.bind(engine);
    engine.publish = (messages) => sleep(clock, 40_000).then(() => publish(messages));
    const client = new TrunklineClient({ service: 'shop', engine, clock });
    const emitted = lastValueFrom(client.emit('signed', 'a')).then(() => 'stored', String);
    await (await NestFactory.createApplicationContext(TrunklineTransportModule, { logger: false })).close();
    await world.pass(60_000);
    expect(await emitted).toBe('stored');
    await Promise.all([client.close(), world.pass(1_000)]);
  });
});
