import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { type BusOptions, type Message, Reject, bytes, call, every, json, queue, topic } from '../../index.js';

const First = topic('first', json<number>(), { partitions: 1 });
const Second = topic('second', json<number>(), { partitions: 1 });
let world: BusWorld;
let firsts: Message[];
let seconds: Message[];
beforeEach(() => {
  world = new BusWorld();
  [firsts, seconds] = [[], []];
});
afterEach(() => world.close());

function createBus(options: Partial<BusOptions> = {}) {
  const bus = world.bus('shop', options);
  bus.subscribe(Second, (_, message) => void seconds.push(message));
  return bus;
}

/** Publishes `count` events, whose handler is `handle`. */
async function run(bus: ReturnType<typeof createBus>, count: number, handle: (index: number) => Promise<unknown>) {
  bus.subscribe(First, async (index, message) => {
    firsts.push(message);
    await handle(index);
  });
  await bus.start();
  await Promise.all(Array.from({ length: count }, (_, index) => bus.publish(First, index)));
  await world.pass(1_000);
}

const causes = () => seconds.map(({ causeId }) => causeId);

async function publishForeign(headers: Record<string, string>): Promise<void> {
  const engine = new MemoryEngine({ store: world.store, clock: world.clock });
  await engine.start();
  const encoded = new Map(Object.entries(headers).map(([name, value]) => [name, utf8(value)]));
  await engine.publish([{ channel: First.name, value: utf8('0'), headers: encoded }]);
  await world.pass(1);
}

it('keeps the ids of concurrent handlers apart, and gives none to a send outside them', async () => {
  const bus = createBus();
  await run(bus, 3, async (index) => {
    await new Promise<void>((resolve) => world.clock.after(100 - index, resolve));
    await bus.publish(Second, index);
  });
  await bus.publish(Second, 3);
  await world.pass(1);
  expect(causes()).toStrictEqual([firsts[2]!.id, firsts[1]!.id, firsts[0]!.id, undefined]);
  expect(seconds[3]!.rootId).toBe(seconds[3]!.id);
});

it('prefers the options cause and newFlow to the handled message', async () => {
  const bus = createBus();
  await run(bus, 3, (index) => bus.publish(Second, index, [{}, { cause: firsts[0]! }, { newFlow: true }][index]));
  expect(causes()).toStrictEqual([firsts[0]!.id, firsts[0]!.id, undefined]);
});

it('adds none with flowIds: false', async () => {
  const bus = createBus({ flowIds: false });
  await run(bus, 2, (index) => bus.publish(Second, index, index === 0 ? {} : { cause: firsts[0]! }));
  expect(causes()).toStrictEqual([undefined, undefined]);
});

it('gives a batch a cause only if it has one message', async () => {
  const bus = createBus();
  const handle = async (_: readonly number[], messages: readonly Message[]) => {
    firsts.push(...messages);
    await bus.publish(Second, 0);
  };
  bus.subscribe(First, handle, { batch: { size: 2 } });
  await bus.start();
  await Promise.all([0, 1, 2].map((index) => bus.publish(First, index)));
  await world.pass(1_000);
  expect(causes()).toStrictEqual([undefined, firsts[2]!.id]);
});

it('starts a flow with each run of a schedule, even one that a handler registers', async () => {
  const bus = createBus();
  const ticks: Message[] = [];
  await run(bus, 1, async () => {
    bus.schedule('tick', every(1_000), async (_, message) => {
      ticks.push(message);
      await bus.publish(Second, 0);
    });
  });
  await world.pass(3_000);
  expect(ticks.length).toBeGreaterThan(2);
  expect(ticks.map(({ causeId }) => causeId)).toEqual(ticks.map(() => undefined));
  expect(seconds.map(({ rootId }) => rootId)).toEqual(ticks.map(({ id }) => id));
});

it('keeps the ids of a prepared message, whichever handler sends it', async () => {
  const bus = createBus();
  let prepared: ReturnType<typeof bus.prepared.create> | undefined;
  await run(bus, 2, async (index) => {
    prepared ??= bus.prepared.create(Second, 0);
    if (index === 1) await bus.prepared.send([await prepared]);
  });
  expect(causes()).toStrictEqual([firsts[0]!.id]);
});

it('keeps the ids of a delayed tracked job in its dead letter, and when it is retried', async () => {
  const Reports = queue('reports', json<number>(), { tracked: true });
  const bus = createBus();
  bus.work(Reports, (_, message) => {
    if (seconds.push(message) === 1) throw new Reject('no data');
  });
  await run(bus, 1, () => bus.enqueue(Reports, 0, { id: 'a', delayMs: 100 }));
  const retried = bus.job(Reports, 'a').retry();
  await world.pass(1_000);
  await retried;
  expect(causes()).toStrictEqual([firsts[0]!.id, firsts[0]!.id]);
  const letter = world.store.partitionsOf('reports.workers.dead')[0]!.from(0)!;
  expect(fromUtf8(letter.headers.get('tl-root-id')!)).toBe(firsts[0]!.id);
});

it('passes the root to uploads, broadcast calls, stream generators and replies', async () => {
  const number = json<number>();
  const Sum = call.upload('sum', { request: number, part: number, reply: number });
  const Ping = call('ping', { request: number, reply: number, broadcast: true });
  const Count = call.stream('count', { request: number, item: number });
  const bus = createBus({ limits: { inboxPartitions: 1 } });
  const respond = () => bus.publish(Second, 0).then(() => 0);
  bus.respondUpload(Sum, respond);
  bus.respond(Ping, respond);
  bus.respondStream(Count, async function* () {
    yield 0;
    yield await respond();
  });
  await run(bus, 1, async () => {
    await bus.gather(Ping, 0, { replies: 1 });
    await bus.upload(Sum, 0, []);
    for await (const item of bus.requestStream(Count, 0, { creditItems: 1 })) void item;
  });
  const root = firsts[0]!.id;
  expect(seconds.map(({ rootId }) => rootId)).toEqual([root, root, root]);
  expect(new Set([root, ...causes()]).size).toBe(4);
  const reply = world.store.partitionsOf('shop.inbox')[0]!.from(0)!;
  expect(fromUtf8(reply.headers.get('tl-root-id')!)).toBe(root);
});

it('ignores foreign ids that are empty or too long', async () => {
  const bus = createBus();
  await run(bus, 0, () => bus.publish(Second, 0));
  await publishForeign({ ce_id: 'x'.repeat(5_000), 'tl-root-id': '', 'tl-cause-id': 'x'.repeat(5_000) });
  await publishForeign({ ce_id: 'theirs', 'tl-root-id': 'x'.repeat(5_000) });
  expect(firsts[0]).toMatchObject({ rootId: 'first/0/0', causeId: undefined });
  expect(seconds.map(({ rootId, causeId }) => `${rootId} ${causeId}`)).toEqual([
    'first/0/0 first/0/0',
    'theirs theirs',
  ]);
});

it.each([
  ['maxHeaders', Object.fromEntries(Array.from({ length: 94 }, (_, index) => [`h${index}`, '']))],
  ['maxHeaderBytes', { large: 'x'.repeat(65_536 - 180) }],
])('leaves the ids out of a message that is at %s', async (_, headers) => {
  const bus = createBus();
  await run(bus, 1, () => bus.publish(Second, 0, { headers }));
  expect(causes()).toStrictEqual([undefined]);
});

it("leaves the ids out of a message that is at Kafka's default size limit", async () => {
  const Blobs = topic('blobs', bytes(), { partitions: 1 });
  const bus = createBus();
  bus.subscribe(Blobs, (_, message) => void seconds.push(message));
  await run(bus, 2, (index) => bus.publish(Blobs, new Uint8Array([1_048_300, 1_000_000][index]!)));
  expect(causes()).toStrictEqual([undefined, firsts[1]!.id]);
});

it('does not count received ids against its header limits', async () => {
  await run(createBus({ limits: { maxHeaders: 1 } }), 0, async () => {});
  await publishForeign({ ce_id: 'c', 'tl-root-id': 'a', 'tl-cause-id': 'b' });
  expect(firsts).toMatchObject([{ rootId: 'a', causeId: 'b' }]);
});
