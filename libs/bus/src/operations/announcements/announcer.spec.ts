import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { BusWorld, RecordingLogger, TelemetryRecorder } from '@trunkline/test-support';
import { type Announcement, sharedChannels } from '../../engine.js';
import { type BusOptions, TrunklineError, call, every, json, text, topic, topicPattern } from '../../index.js';

const Orders = topic('orders', json<number>(), { partitions: 1 });
let world: BusWorld;
let engine: TelemetryRecorder;
let logger: RecordingLogger;
beforeEach(() => {
  world = new BusWorld();
  engine = new TelemetryRecorder({ store: world.store, clock: world.clock });
  logger = new RecordingLogger();
});
afterEach(() => world.close());

const createBus = (options: Partial<BusOptions>) => world.bus('shop', { engine, logger, ...options });
const records = <T>() => engine.written.map(({ value }) => JSON.parse(fromUtf8(value!)) as T);
const announced = () => records<Announcement>();

describe('announcements', () => {
  it('include the contracts at first, on change and after 30 s', async () => {
    const bus = createBus({ announcements: true });
    bus.declare([topic('notes', text())]);
    await bus.start();
    await world.pass(6_000);
    await bus.publish(Orders, 1);
    await world.pass(40_000);
    const counts = announced().map(({ contracts }) => contracts?.length ?? 0);
    expect(counts).toEqual([1, 0, 2, 0, 0, 0, 2]);
    expect(announced()[0]!.contracts![0]!.payload).toEqual({
      contentType: 'text/plain',
      jsonSchema: { type: 'string' },
    });
    await bus.close();
    expect([announced().at(-1)!.status, world.clock.pending]).toEqual(['closed', 0]);
  });

  it('keep a deep schema within the 64 levels that a console accepts', async () => {
    const nested = (levels: number): Record<string, unknown> =>
      levels === 0
        ? { type: 'string' }
        : { type: 'object', required: ['next'], properties: { next: nested(levels - 1) } };
    const depthOf = (value: unknown): number =>
      typeof value === 'object' ? 1 + Math.max(0, ...Object.values(value!).map(depthOf)) : 0;
    const bus = createBus({ announcements: true });
    bus.declare([topic('trees', { ...json(), jsonSchema: () => nested(40) })]);
    await bus.start();
    await world.pass(1_000);
    const { jsonSchema } = announced()[0]!.contracts![0]!.payload;
    expect(depthOf(jsonSchema)).toBeLessThanOrEqual(64);
    expect(jsonSchema).toHaveProperty(`${'properties.next.'.repeat(16)}required`, ['next']);
  });

  it('leave out a schema that contains itself', async () => {
    const tree: Record<string, unknown> = { type: 'array' };
    tree['items'] = tree;
    const bus = createBus({ announcements: true });
    bus.declare([topic('trees', { ...json(), jsonSchema: () => tree })]);
    await bus.start();
    await world.pass(1_000);
    expect(Object.keys(announced()[0]!.contracts![0]!.payload)).toEqual(['contentType']);
  });

  it('slow down while nothing changes, state that interval, and report a change within 5 s', async () => {
    const bus = createBus({ announcements: true });
    bus.subscribe(Orders, () => {});
    await bus.start();
    await world.pass(57_000);
    await bus.publish(Orders, 1);
    await world.pass(5_000);
    const firstMs = announced()[0]!.sentAtMs;
    expect({
      seconds: announced().map(({ sentAtMs }) => Math.round((sentAtMs - firstMs) / 1_000)),
      intervals: announced().map(({ intervalMs }) => intervalMs / 1_000),
      handled: announced().map(({ handlers }) => handlers[0]!.handled),
    }).toEqual({
      seconds: [0, 5, 10, 15, 35, 55, 60],
      intervals: [5, 5, 5, 20, 20, 20, 5],
      handled: [0, 0, 0, 0, 0, 0, 1],
    });
  });

  it('describe schedules, and durations below a millisecond', async () => {
    const Price = call('price', { request: json<number>(), reply: json<number>() });
    const bus = createBus({ announcements: true });
    bus.schedule('clean.up', every(60_000), () => {});
    bus.respond(Price, (ms) => (world.clock.advance(ms), ms));
    await bus.start();
    for (const ms of [0.3, 4, 7]) await bus.request(Price, ms);
    await world.pass(500);
    const [schedule, responder] = announced()[0]!.handlers;
    expect(schedule!.schedule).toEqual({ name: 'clean.up', when: 'every 60000 ms', nextAtMs: expect.any(Number) });
    const { boundsMs, counts } = responder!.attempts;
    expect(counts).toHaveLength(boundsMs.length + 1);
    expect(boundsMs.filter((_, bucket) => counts[bucket] === 1)).toEqual([0.35, 5, 10]);
    expect(bus.metrics().handlers[1]!.outcomes.succeeded.counts.slice(0, 3)).toEqual([2, 1, 0]);
  });

  it('divide the durations above 10 s once there is one, and keep the length of their counts', async () => {
    const bus = createBus({ announcements: true });
    bus.subscribe(Orders, (ms) => new Promise<void>((resolve) => world.clock.after(ms, resolve)));
    await bus.start();
    await world.pass(1_000);
    for (const ms of [9_000, 45_000]) await bus.publish(Orders, ms);
    await world.pass(80_000);
    const [first, last] = [0, -1].map((at) => announced().at(at)!.handlers[0]!.attempts);
    expect(first).not.toHaveProperty('longer');
    expect({ boundsMs: last!.boundsMs, lastCounts: last!.counts.slice(-2), longer: last!.longer }).toEqual({
      boundsMs: first!.boundsMs,
      lastCounts: [1, 1],
      longer: {
        boundsMs: [30, 60, 120, 300, 600, 1_800, 3_600].map((s) => s * 1_000),
        counts: [0, 1, 0, 0, 0, 0, 0, 0],
      },
    });
  });

  it('follow each change of a handler that was idle', async () => {
    const bus = createBus({ announcements: true });
    const handler = bus.subscribe(Orders, () => {});
    bus.subscribe(topic('notes', text()), () => {});
    await bus.start();
    await world.pass(6_000);
    await bus.publish(Orders, 1);
    await world.pass(5_000);
    handler.pause();
    await world.pass(5_000);
    const seen = announced().map(({ handlers }) =>
      handlers.map(({ channel, state, attempts }) => `${channel} ${state} ${attempts.succeeded}`).join(', '),
    );
    expect(seen).toEqual([
      'orders running 0, notes running 0',
      'orders running 0, notes running 0',
      'orders running 1, notes running 0',
      'orders paused 1, notes running 0',
    ]);
  });

  it('leave out schemas that fail or are too large, and then what else does not fit', async () => {
    engine = new TelemetryRecorder({ store: world.store, clock: world.clock, maxMessageBytes: 4_000 });
    const withSchema = (name: string, jsonSchema: () => Record<string, unknown>) =>
      topic(name, { ...json(), jsonSchema });
    const bus = createBus({ announcements: true });
    bus.declare([
      withSchema('large', () => ({ description: 'x'.repeat(5_000) })),
      withSchema('small', () => ({ type: 'object' })),
      withSchema('unserializable', () => ({ const: 1n })),
    ]);
    await bus.start();
    await world.pass(500);
    const described = announced()[0]!.contracts!.map(({ name, payload }) => [name, 'jsonSchema' in payload]);
    expect(Object.fromEntries(described)).toEqual({ large: false, small: true, unserializable: false });
    for (let index = 0; index < 20; index++) bus.subscribe(topic(`topic-${index}`, json()), () => {});
    await world.pass(5_000);
    const { handlers, omitted } = announced()[1]!;
    expect(handlers.length + omitted!.handlers).toBe(20);
    expect(handlers.length).toBeGreaterThan(0);
    expect(engine.written[1]!.value!.byteLength).toBeLessThanOrEqual(4_000);
  });

  it('say why a process is down, without credentials', async () => {
    const bus = createBus({ announcements: true });
    bus.declare([topic('avro', { ...json(), problem: () => 'https://ada:s3cret@registry is unreachable' })]);
    await bus.start();
    await world.pass(500);
    expect(announced()).toMatchObject([{ status: 'down', reason: 'https://***@registry is unreachable' }]);
  });

  it('are invisible to interceptors, metrics and patterns', async () => {
    const intercepted: string[] = [];
    const received: string[] = [];
    const bus = createBus({
      announcements: true,
      journal: true,
      sendInterceptors: [(next) => (exchange) => (intercepted.push(exchange.channel), next(exchange))],
    });
    bus.subscribe(topicPattern(/.*/, json(), { refreshMs: 1_000 }), (_, { channel }) => void received.push(channel), {
      from: 'earliest',
    });
    await bus.start();
    await world.pass(11_000);
    expect(announced()).toHaveLength(3);
    await bus.publish(Orders, 1);
    await world.pass(6_000);
    const measured = bus.metrics().sends.map(({ channel }) => channel);
    expect({ intercepted, measured, received }).toEqual({
      intercepted: ['orders'],
      measured: ['orders'],
      received: ['orders'],
    });
  });

  it('are logged once and retried rarely while the engine rejects them', async () => {
    engine.outcome = () => Promise.reject(new TrunklineError('ENGINE_REFUSED', 'denied'));
    const bus = createBus({ announcements: true });
    await bus.start();
    await world.pass(700_000);
    expect([engine.written.length, logger.lines.length, bus.health().status]).toEqual([3, 1, 'up']);
    engine.outcome = undefined;
    await world.pass(300_000);
    expect(announced().length).toBeGreaterThan(10);
    expect(announced()[3]!.contracts).toBeDefined();
  });

  it('do not pile up or delay closing while the engine does not respond', async () => {
    engine.outcome = () => new Promise(() => {});
    const bus = createBus({ announcements: true });
    await bus.start();
    await world.pass(60_000);
    expect(engine.written).toHaveLength(1);
    await bus.drain(10_000);
    expect(logger.lines).toEqual([]);
  });

  it('are bounded in a memory store', async () => {
    const { announcements } = sharedChannels();
    await engine.start();
    await engine.ensure([announcements]);
    const message = { channel: announcements.channel, value: new Uint8Array(1_000_000), headers: new Map() };
    await engine.publish(Array.from({ length: 20 }, () => message));
    expect(world.store.partitionsOf(announcements.channel)[0]!.count).toBe(16);
  });
});

it.each([
  [{ announcements: 'false' }, 'announcements must be true, false or an object, got string'],
  [{ announcements: { intervalMs: 1 } }, 'announcements.intervalMs must be a number from 100 to 600000, got 1'],
  [{ journal: { sampleRate: NaN } }, 'journal.sampleRate must be a number from 0 to 1, got NaN'],
  [{ journal: { rate: 1 } }, 'unknown option journal.rate'],
  [{ flowIds: 'no' }, 'flowIds must be true or false'],
])('rejects %j', (options, message) => {
  expect(() => createBus(options as never)).toThrow(message);
});
