import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine, type MemoryOptions, MemoryStore } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import {
  type BusOptions,
  Reject,
  TrunklineError,
  call,
  combined,
  queue,
  text,
  topic,
  topicPattern,
} from '../../api.js';
import { type EngineRole, wrapEngine } from '../../engine.js';
import { busInternals } from '../../runtime/bus-internals.js';

const Orders = topic('orders', text());
const Export = queue('orders.export', text());
const Price = call('price', { request: text(), reply: text() });

let world: BusWorld;
let stores: Record<EngineRole, MemoryStore>;
/** The server that does not respond. */
let silent: EngineRole | undefined;
let recover: () => void;
let recovered: Promise<void>;
beforeEach(() => {
  world = new BusWorld();
  stores = { topics: world.store, rest: new MemoryStore() };
  silent = undefined;
  recovered = new Promise((resolve) => (recover = resolve));
});
afterEach(async () => {
  recover();
  await world.close();
});

function part(role: EngineRole, options: MemoryOptions = {}) {
  const inner = new MemoryEngine({ store: stores[role], clock: world.clock, ...options });
  const reach = <T>(run: () => Promise<T>) => (silent === role ? recovered.then(run) : run());
  const hasChannel = (channel: string) => reach(() => inner.capabilities.hasChannel(channel));
  return wrapEngine(inner, {
    capabilities: { ...inner.capabilities, retriableStart: true, hasChannel },
    start: (given) => reach(() => inner.start(given)),
    publish: (messages) => reach(() => inner.publish(messages)),
  });
}

const both = () => combined({ topics: part('topics'), rest: part('rest') });
const create = (options: Partial<BusOptions> = {}) => world.bus('shop', { engine: both(), ...options });

async function started<T extends { start(): Promise<void> }>(subject: T) {
  await subject.start();
  return subject;
}

async function channelsOn(role: EngineRole) {
  const listed = await (await started(part(role))).capabilities.listChannels();
  return listed.map(({ channel }) => channel);
}

function reject(): never {
  throw new Reject('no');
}

it('keeps each channel on one engine, and a process without contracts finds the same one', async () => {
  const bus = create({ channelNames: { prefix: 'qa.' } });
  bus.subscribe(Orders, reject, { group: 'workers' });
  bus.work(Export, reject);
  bus.respond(Price, (sku) => sku);
  await bus.start();
  await bus.publish(topic('meeting.schedule', text()), 'a');
  await Promise.all([bus.publish(Orders, 'a'), bus.enqueue(Export, 'a'), bus.request(Price, 'a'), world.pass(500)]);
  const expected = {
    topics: ['qa.orders', 'qa.orders.qa.shop.workers.dead', 'qa.meeting.schedule', 'qa.trunkline.pauses'],
    rest: ['qa.orders.export', 'qa.orders.export.workers.dead', 'qa.price', 'qa.price.control', 'qa.shop.inbox'],
  };
  for (const role of ['topics', 'rest'] as const) {
    expect(await channelsOn(role)).toEqual(expect.arrayContaining(expected[role]));
    for (const channel of await channelsOn(role)) {
      const { locate } = (await started(both())).capabilities.combination!;
      expect({ channel, role: await locate(channel) }).toEqual({ channel, role });
    }
  }
});

it('is not misled by the topics that an installation has left on rest', async () => {
  await (await started(create({ engine: part('rest') }))).publish(Orders, 'old');
  const bus = create();
  bus.subscribe(topicPattern(/^orders/, text()), () => {});
  await bus.start();
  expect(bus.contracts).toEqual([]);
  expect(await busInternals(bus).connection.engine.capabilities.combination!.locate('orders')).toBe('topics');
});

it("does not take a topic for a call because another team's topic is named like its control channel", async () => {
  await (await started(part('topics'))).ensure([{ channel: 'orders' }, { channel: 'orders.control' }]);
  const row = await create().prepared.create(Orders, 'a');
  expect(await (await started(create())).prepared.send([row])).toEqual([undefined]);
  expect(await channelsOn('rest')).not.toContain('orders');
});

it.each(['device.control', 'mail.inbox'])("keeps a transport's pattern %s with the topics", async (channel) => {
  const engine = await started(both());
  engine.capabilities.combination!.declare(channel, 'topic');
  await engine.ensure([{ channel }]);
  expect(await channelsOn('topics')).toContain(channel);
});

it('keeps the order of sends that wait for a lookup, also if the channel is declared meanwhile', async () => {
  const seen: string[] = [];
  const bus = create();
  bus.subscribe(Orders, (order) => void seen.push(order));
  await bus.start();
  const engine = await started(both());
  const send = (value: string) =>
    engine.publish([{ channel: 'orders', key: Buffer.from('k'), value: Buffer.from(value), headers: new Map() }]);
  const first = send('1');
  engine.capabilities.combination!.declare('orders', 'topic');
  await Promise.all([first, send('2'), world.pass(10)]);
  expect(seen).toEqual(['1', '2']);
});

it('fails only the part of a batch that its engine rejects', async () => {
  const rest = wrapEngine(part('rest'), { publish: () => Promise.reject(new TrunklineError('ENGINE_REFUSED', 'no')) });
  const engine = await started(combined({ topics: part('topics'), rest }));
  await engine.ensure([{ channel: 'events' }, { channel: 'jobs', isWork: true }]);
  const stored: number[] = [];
  const batch = ['events', 'jobs', 'events'].map((channel) => ({ channel, value: null, headers: new Map() }));
  const error = await engine.publish(batch, (index) => stored.push(index)).catch((reason) => reason);
  expect({ stored, failed: [...error.failed.keys()] }).toEqual({ stored: [0, 2], failed: [1] });
});

it('applies the size limit of the engine that holds the channel', async () => {
  const engine = combined({ topics: part('topics', { maxMessageBytes: 1_000 }), rest: part('rest') });
  const bus = await started(create({ engine }));
  await bus.enqueue(Export, 'x'.repeat(2_000));
  await expect(bus.prepared.create(Orders, 'x'.repeat(2_000))).rejects.toThrow('over the limit of 1000 bytes');
});

describe.each([
  ['topics', 'rest'],
  ['rest', 'topics'],
] as const)('while %s does not respond', (down, up) => {
  const send = (bus: ReturnType<typeof create>, role: EngineRole) =>
    role === 'topics' ? bus.publish(Orders, 'a') : bus.enqueue(Export, 'a');

  it('its pending sends leave capacity for the other engine', async () => {
    const bus = await started(create({ limits: { maxPendingSends: 1 } }));
    await send(bus, down);
    silent = down;
    void send(bus, down);
    await expect(send(bus, down)).rejects.toThrow('OVERLOADED');
    await expect(send(bus, up)).resolves.toBeUndefined();
  });

  it('a relay without contracts sends to the other engine', async () => {
    const [writer, relay] = [await started(create()), await started(create())];
    await writer.publish(Orders, 'a');
    const row = await writer.prepared.create(up === 'topics' ? Orders : Export, 'a');
    silent = down;
    expect(await relay.prepared.send([row])).toEqual([undefined]);
  });

  it('a background start sends to the other engine, and starts the subscribers if it can', async () => {
    silent = down;
    const seen: string[] = [];
    const bus = create({ connectInBackground: true });
    bus.subscribe(Orders, () => void seen.push('topics'));
    bus.work(Export, () => void seen.push('rest'));
    await bus.start();
    await world.pass(10);
    await send(bus, up);
    await world.pass(10);
    expect({ seen, status: bus.health().status }).toEqual({ seen: up === 'topics' ? [up] : [], status: 'down' });
    recover();
    await world.pass(10);
    expect({ seen, status: bus.health().status }).toEqual({ seen: [up], status: 'up' });
  });
});

it('names the engine that fails to start, closes the other one, and can start again', async () => {
  const [topics, inner] = [part('topics'), part('rest')];
  let starts = 0;
  const rest = wrapEngine(inner, { start: () => (starts++ === 0 ? Promise.reject(new Error('no')) : inner.start()) });
  const engine = combined({ topics, rest });
  await expect(engine.start()).rejects.toThrow('the memory engine (rest): ');
  await expect(topics.ensure([{ channel: 'a' }])).rejects.toThrow('CLOSED');
  await engine.start();
  await engine.ensure([{ channel: 'a' }]);
});

it("drains a group together with a service that has only the topics' engine, in both directions", async () => {
  const buses = [create(), world.bus('shop')];
  for (const bus of buses) bus.subscribe(Orders, () => {});
  for (const bus of buses) await bus.start();
  for (const bus of buses) {
    await Promise.all([bus.group(Orders).drain({ timeoutMs: 1_000 }), world.pass(2_000)]);
    expect(buses.map((each) => each.health().lanes[0]!.state)).toEqual(['paused', 'paused']);
    await bus.group(Orders).resume();
  }
});

it("reports a queue and a call that another service has created on the topics' engine", async () => {
  const logger = new RecordingLogger();
  const bus = create({ logger });
  bus.work(Export, () => {});
  bus.declare([Price]);
  await bus.start();
  await world.pass(2_000);
  expect(bus.health().notices).toBeUndefined();
  const other = world.bus('other', { engine: part('topics', { jobStore: false }) });
  other.respond(Price, (sku) => sku);
  await other.start();
  for (const job of ['a', 'b']) await other.enqueue(Export, job);
  for (let check = 0; check < 3; check++) await world.pass(30_000).then(() => world.store.calm());
  expect(bus.health().notices).toEqual([
    expect.stringContaining('queue orders.export also exists on the memory engine (topics), with 2 unfinished job(s)'),
    expect.stringMatching(/^call price also exists .* 1 responder/),
  ]);
  expect(JSON.stringify(logger.lines).match(/also exists/g)).toHaveLength(2);
});

it.each([Orders, topicPattern(/^orders$/, text())])(
  'reports a subscribed topic only while it gains events on the other engine (%#)',
  async (source) => {
    const publisher = await started(world.bus('other', { engine: part('rest') }));
    await publisher.publish(Orders, 'before the move');
    await world.pass(1_000);
    const logger = new RecordingLogger();
    const [bus, sender] = [create({ logger }), await started(create())];
    await sender.publish(Orders, 'moved');
    bus.subscribe(source as typeof Orders, () => {});
    await bus.start();
    const noticesLater = async () => {
      await world.pass(30_000).then(() => world.store.calm());
      return bus.health().notices;
    };
    expect(await noticesLater()).toBeUndefined();
    for (const event of ['a', 'b']) {
      await publisher.publish(Orders, event);
      expect(await noticesLater()).toEqual([expect.stringMatching(/^topic orders still receives .* \(rest\)/)]);
      expect(sender.health().notices).toBeUndefined();
    }
    expect(await noticesLater()).toBeUndefined();
    expect(JSON.stringify(logger.lines).match(/still receives/g)).toHaveLength(1);
  },
);

it("removes no large payloads of a queue that still has jobs on the topics' engine", async () => {
  await (await started(create({ engine: part('topics', { jobStore: false }) }))).enqueue(Export, 'old');
  const scanned: string[] = [];
  const cleanUpQueue = async ({ name, keysInUse }: { name: string; keysInUse: () => AsyncIterable<string> }) => {
    for await (const key of keysInUse()) scanned.push(key);
    scanned.push(name);
    return 60_000;
  };
  const logger = new RecordingLogger();
  const bus = create({ logger, claims: { overBytes: 1_000, put: reject, get: reject, cleanUpQueue } });
  for (const each of [Export, queue('new', text())]) bus.work(each, () => {});
  await bus.start();
  await world.pass(500);
  expect(scanned).toEqual(['new']);
  expect(JSON.stringify(logger.lines)).toContain('whose jobs may need them');
});

it('rejects invalid options', () => {
  const topics = part('topics');
  expect(() => combined(undefined as never)).toThrow('an object with topics and rest');
  expect(() => combined({ topics } as never)).toThrow('combined: rest must be an engine');
  expect(() => combined({ topics, queues: topics } as never)).toThrow('queues');
  expect(() => combined({ topics, rest: topics })).toThrow('the same engine');
  expect(() => combined({ topics, rest: both() })).toThrow('cannot be a combined engine');
});

it.each([
  ['ENGINE_UNAVAILABLE', 1],
  ['TIMED_OUT', 1],
  ['ENGINE_REFUSED', 3],
] as const)('a job that fails with %s in an outage of the other server runs %i time(s)', async (code, expectedRuns) => {
  let outage: string | undefined;
  const inner = part('topics');
  const topics = wrapEngine(inner, { capabilities: { ...inner.capabilities, whyUnreachable: () => outage } });
  const bus = create({ engine: combined({ topics, rest: part('rest') }) });
  let runs = 0;
  const run = () => {
    runs += 1;
    if (outage !== undefined) throw new Error('export failed', { cause: new TrunklineError(code, 'orders') });
  };
  bus.work(Export, run, { retry: { attempts: 3 } });
  await bus.start();
  outage = 'connection refused';
  await bus.enqueue(Export, 'a');
  await world.pass(20_000);
  expect(runs).toBe(expectedRuns);
  outage = undefined;
  await world.pass(5_000);
  expect(runs).toBe(Math.min(expectedRuns + 1, 3));
});
