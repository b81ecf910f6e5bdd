import { afterEach, describe, expect, it } from '@jest/globals';
import { type AnyEngine, Bus, type BusEngine, type Engine, json, queue } from '@trunkline/bus';
import {
  type Delivery,
  type GlobalRate,
  LeaseDispatcher,
  RedeliverAfter,
  adaptEngine,
  wrapEngine,
} from '@trunkline/bus/engine';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { MemoryEngine, memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { ModelLeaseStore, until } from '@trunkline/testing';

const Jobs = queue('jobs', json<number>());
const RATE = { group: 'jobs.workers', name: '', count: 1, perMs: 3_600_000 };

const opened: { close(): Promise<void> }[] = [];
afterEach(() => Promise.all(opened.splice(0).map((each) => each.close())));

function busOn(engine: AnyEngine): Bus {
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  opened.push(bus);
  return bus;
}

/** Copies the deprecated members once, before the engine has started. */
function deprecatedWrapper(inner: Engine, changes: Partial<Engine> = {}): Engine {
  return Object.freeze({
    name: 'wrapper',
    features: inner.features,
    messageBytesMax: inner.messageBytesMax,
    start: inner.start.bind(inner),
    ensure: inner.ensure.bind(inner),
    publish: inner.publish.bind(inner),
    subscribe: inner.subscribe.bind(inner),
    members: inner.members.bind(inner),
    lag: inner.lag.bind(inner),
    close: inner.close.bind(inner),
    ...(inner.takePlace && { takePlace: inner.takePlace.bind(inner) }),
    ...(inner.updatePermits && { updatePermits: inner.updatePermits.bind(inner) }),
    ...changes,
  });
}

describe.each([
  ['memory', () => memory()],
  ['embedded', () => embedded({ memory: true })],
])('the %s engine', (_, create) => {
  it('runs jobs with global limits inside a wrapper that implements Engine', async () => {
    const engine = create();
    const bus = busOn(deprecatedWrapper(engine));
    const handled: number[] = [];
    const rate = { count: 2, perMs: RATE.perMs, global: true };
    bus.work(Jobs, (job) => void handled.push(job), { rate, globalConcurrency: 1 });
    await bus.start();
    await Promise.all([1, 2].map((job) => bus.enqueue(Jobs, job, { key: 'a' })));
    await until('no lag', async () => (await engine.lag('jobs', 'jobs.workers')) === 0);
    expect({
      handled,
      members: await engine.members('jobs', 'jobs.workers'),
      permit: await engine.takePlace({ ...RATE, count: 2 }),
    }).toEqual({ handled: [1, 2], members: 1, permit: { isTaken: false, nextMs: expect.any(Number) } });
  });

  it('passes `memory` to the next delivery', async () => {
    const engine = create();
    opened.push(engine);
    await engine.start();
    await engine.ensure([{ channel: 'events', partitions: 1 }]);
    await engine.publish([{ channel: 'events', value: null, headers: new Map() }]);
    const seen: unknown[] = [];
    const mode = { kind: 'group', group: 'audit' } as const;
    await engine.subscribe(
      { channels: ['events'], mode, order: 'key', concurrency: 1, from: 'earliest' },
      async (delivery) => {
        if (seen.push(delivery.memory) === 1) throw new RedeliverAfter(1, { memory: 'failed once' });
      },
    );
    await until('the redelivery', () => seen.length === 2);
    expect(seen).toEqual([undefined, 'failed once']);
  });
});

describe('the deprecated members of our engines', () => {
  const engines = {
    memory: memory(),
    embedded: embedded({ memory: true }),
    kafka: kafka({ brokers: ['127.0.0.1:1'] }),
    redis: redis({ url: 'redis://127.0.0.1:1' }),
  };
  const having = (name: keyof Engine): string[] =>
    Object.values(engines).flatMap((engine) => (Reflect.get(engine, name) ? [engine.name] : []));

  it('exist only where the capability does', () => {
    const names = ['plan', 'inspect', 'partitionCount', 'migrateToPartitions', 'canRetryStart'] as const;
    expect(Object.fromEntries(names.map((name) => [name, having(name)]))).toEqual({
      plan: ['kafka'],
      inspect: ['memory', 'redis'],
      partitionCount: ['embedded', 'kafka'],
      migrateToPartitions: ['embedded', 'kafka', 'redis'],
      canRetryStart: ['kafka', 'redis'],
    });
  });

  it('need no adapter', () => {
    for (const engine of Object.values(engines)) expect(adaptEngine(engine) === engine).toBe(true);
  });

  it('reject a call whose capability is not negotiated yet', async () => {
    await expect(engines.kafka.takePlace(RATE)).rejects.toThrow('lacks the rates capability, or has not started');
  });

  it('take effect when a subclass overrides them', async () => {
    const requested: GlobalRate[] = [];
    class Recording extends MemoryEngine {
      override readonly messageBytesMax = 100;
      override takePlace(rate: GlobalRate) {
        requested.push(rate);
        return super.takePlace(rate);
      }
    }
    const bus = busOn(new Recording());
    bus.work(Jobs, () => {}, { rate: { count: 1, perMs: RATE.perMs, global: true } });
    await bus.start();
    await bus.enqueue(Jobs, 1);
    await until('a permit is requested', () => requested.length > 0);
    expect(requested).toEqual([RATE]);
    await expect(bus.enqueue(queue('texts', json<string>()), 'x'.repeat(100))).rejects.toThrow('MESSAGE_TOO_LARGE');
  });

  it('take effect when a proxy replaces them', () => {
    const inner = memory();
    const features = { ...inner.features, globalConcurrency: false };
    const proxy = new Proxy(inner, { get: (_, name) => (name === 'features' ? features : Reflect.get(inner, name)) });
    expect(() => busOn(proxy).work(Jobs, () => {}, { globalConcurrency: 1 })).toThrow('UNSUPPORTED');
  });

  it('do not hide a capability that has no deprecated member', () => {
    const engine = memory();
    const jobs = {};
    Object.assign(engine, { messageBytesMax: 5, capabilities: { ...engine.capabilities, jobs } });
    const { capabilities } = adaptEngine(engine);
    expect({ size: capabilities.maxMessageBytes, isSame: capabilities.jobs === jobs }).toEqual({
      size: 5,
      isSame: true,
    });
  });
});

describe('an engine that implements Engine', () => {
  it('has the features that it reports after start', async () => {
    const inner = memory();
    const features = { ...inner.features, globalRates: false };
    const start = (): Promise<void> => ((features.globalRates = true), inner.start());
    const engine = adaptEngine(deprecatedWrapper(inner, { features, start }));
    expect(engine.capabilities.rates).toBeUndefined();
    await engine.start();
    expect(await engine.capabilities.rates?.acquire(RATE)).toMatchObject({ isAcquired: true });
  });

  it('still lacks a basic feature inside a wrapper', () => {
    const inner = memory();
    const engine = wrapEngine(deprecatedWrapper(inner, { features: { ...inner.features, orderedByKey: false } }), {});
    expect(() => busOn(engine).work(Jobs, () => {}, { order: 'key' })).toThrow('needs the orderedByKey feature');
  });

  it('reports `deaths` when it is given `countsDeaths`, and the poison message is dead-lettered', async () => {
    const inner = memory();
    const subscribe: Engine['subscribe'] = (options, deliver) =>
      inner.subscribe(options, (delivery) => deliver(options.countsDeaths ? { ...delivery, deaths: 9 } : delivery));
    const bus = busOn(deprecatedWrapper(inner, { subscribe }));
    const handled: number[] = [];
    bus.work(Jobs, (job) => void handled.push(job));
    await bus.start();
    await bus.enqueue(Jobs, 1);
    await until('no lag', async () => (await inner.lag('jobs', 'jobs.workers')) === 0);
    const deadLetters = [];
    for await (const letter of bus.deadLetters('jobs.workers').list()) deadLetters.push(letter);
    expect({ handled, deadLetters: deadLetters.length }).toEqual({ handled: [], deadLetters: 1 });
  });

  it('has its suspects run alone by a LeaseDispatcher', async () => {
    const store = new ModelLeaseStore(nodeClock, 60_000);
    for (let index = 0; index < 3; index++) store.add(undefined, { deaths: 2 });
    const running = new Set<Delivery>();
    let mostRunning = 0;
    const dispatcher = new LeaseDispatcher({
      subscription: {
        channels: ['jobs'],
        mode: { kind: 'group', group: 'workers', leases: true },
        order: 'none',
        concurrency: 3,
        from: 'earliest',
        countsDeaths: true,
      },
      clock: nodeClock,
      source: store.source({ latencyMs: () => 0, isLost: () => false }),
      deliver: async (delivery) => {
        mostRunning = Math.max(mostRunning, running.add(delivery).size);
        await new Promise(setImmediate);
        running.delete(delivery);
      },
    });
    opened.push({ close: () => dispatcher.close(0) });
    await until('all jobs are finished', () => store.jobs.size === 0);
    expect(mostRunning).toBe(1);
  });
});

it('runs jobs on a BusEngine that has only the core, and gives tools its deprecated members', async () => {
  const inner = memory();
  const engine: BusEngine = {
    name: 'minimal',
    capabilities: { maxMessageBytes: 1_024 },
    start: () => inner.start(),
    ensure: (channels) => inner.ensure(channels),
    publish: (messages) => inner.publish(messages),
    subscribe: (options, deliver) => inner.subscribe(options, deliver),
    close: () => inner.close(),
  };
  const bus = busOn(engine);
  const handled: number[] = [];
  bus.work(Jobs, (job) => void handled.push(job));
  await bus.start();
  await bus.enqueue(Jobs, 1, { delayMs: 1 });
  await until('the job has run', () => handled.length === 1);
  const { features, messageBytesMax } = bus.connection.engine;
  expect({ messageBytesMax, dedupes: features.dedupes, lag: await bus.metrics().handlers[0]!.lag() }).toEqual({
    messageBytesMax: 1_024,
    dedupes: false,
    lag: undefined,
  });
});
