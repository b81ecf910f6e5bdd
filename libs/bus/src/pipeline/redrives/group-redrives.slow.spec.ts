import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { nodeClock } from '@trunkline/platform';
import { MemoryEngine } from '@trunkline/engine-memory';
import { fromUtf8, sleep, utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../bus.js';
import type { BusOptions } from '../../core/options/bus-options.js';
import { json } from '../../core/contracts/codec.js';
import { topic } from '../../core/contracts/contract.js';
import { Reject, TrunklineError } from '../../core/errors/error.js';
import type { SubscribeOptions } from '../../core/options/handler-options.js';
import type { Message } from '../../core/messages/message.js';
import { fixed } from '../../core/options/retry.js';
import { topicPattern } from '../../topics/topic-pattern.js';
import { MemoryDedupeStore } from '../consume/delivery/memory-dedupe-store.js';

const Placed = topic('orders.placed', json<number>(), { partitions: 2, tombstones: true });
const GROUP = 'orders.placed.shop';
const DAY_MS = 86_400_000;
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

let world: BusWorld;
let operator: Bus;
let seen: unknown[];
beforeEach(async () => {
  world = new BusWorld();
  seen = [];
  operator = world.bus('operator');
  await operator.start();
});
afterEach(() => world.close());

const record = (order: unknown): void => void seen.push(order);
const newEngine = (): MemoryEngine => new MemoryEngine({ store: world.store, clock: world.clock });

async function shop(
  handler: (order: number | null, message: Message) => void | Promise<void>,
  options: SubscribeOptions = {},
  busOptions: Partial<BusOptions> = {},
): Promise<Bus> {
  const bus = world.bus('shop', busOptions);
  bus.subscribe(Placed, handler, options);
  await bus.start();
  await world.pass(1);
  return bus;
}

/** Lets an instance reject these orders, and stops it. */
async function deadLetter(
  orders: readonly (number | null)[],
  options: SubscribeOptions = {},
  keyOf = (order: number): string => String(order % 10),
): Promise<void> {
  const broken = await shop(() => Promise.reject(new Reject('a bug')), options);
  await Promise.all(orders.map((order) => operator.publish(Placed, order, { key: keyOf(order ?? 0) })));
  await world.pass(1);
  await broken.close();
}

async function redrive(group = GROUP): Promise<void> {
  await Promise.all([operator.deadLetters(group).redrive(), world.pass(1)]);
  await world.pass(1);
}

async function errors(): Promise<string[]> {
  const texts: string[] = [];
  for await (const { error } of operator.deadLetters(GROUP).list()) texts.push(error.text);
  return texts;
}

it('keeps a redriven event, also a tombstone, in a channel that does not expire', async () => {
  const engine = newEngine();
  const ensure = jest.spyOn(engine, 'ensure');
  operator = world.bus('operator', { engine });
  await operator.start();
  await deadLetter([0, null]);
  await redrive();
  expect(ensure).toHaveBeenCalledWith([expect.objectContaining({ channel: `${GROUP}.tl-retry`, compact: true })]);
  await shop(record);
  expect(seen).toEqual([0, null]);
});

it('runs more events than fit into memory once each, in the order of their key', async () => {
  await deadLetter(range(1_200));
  await redrive();
  await shop(record);
  const byKey = (orders: readonly number[]): number[] => orders.toSorted((left, right) => (left % 10) - (right % 10));
  expect(byKey(seen as number[])).toEqual(byKey(range(1_200)));
});

describe('while redriven events wait for a retry', () => {
  const HEALTHY = -1;
  async function redriveBeforeHealthy(count: number, keyOf: (order: number) => string): Promise<Bus> {
    await deadLetter(range(count), {}, keyOf);
    await deadLetter([HEALTHY]);
    await redrive();
    const handler = (order: number | null, { attempt }: Message): void => {
      if (order !== HEALTHY && attempt === 1 && keyOf(order!) === String(order)) throw new Error('still broken');
      record(order);
    };
    const bus = await shop(handler, { retry: { attempts: 2, backoff: fixed(60_000) } });
    await world.pass(10_000);
    return bus;
  }

  it.each([
    ['many keys', String],
    ['one key', () => '0'],
  ])(
    'those of %s do not stop a later key',
    async (_, keyOf) => {
      const bus = await redriveBeforeHealthy(1_100, keyOf);
      expect({ seen, status: bus.health().status }).toEqual({ seen: [HEALTHY], status: 'up' });
      await world.pass(120_000);
      expect(seen).toHaveLength(1_101);
      if (keyOf !== String) expect(seen).toEqual([HEALTHY, ...range(1_100)]);
    },
    60_000,
  );

  it('health is down at the limit, until they succeed', async () => {
    const bus = await redriveBeforeHealthy(4_000, String);
    expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ reason: expect.stringContaining('4000 events') }] });
    await world.pass(120_000);
    expect({ runs: seen.length, status: bus.health().status }).toEqual({ runs: 4_001, status: 'up' });
  }, 60_000);
});

it.each<[string, SubscribeOptions]>([
  ['concurrency', { concurrency: 2 }],
  ['globalConcurrency', { globalConcurrency: 2 }],
  ['rate', { rate: { count: 2, perMs: 1_000 } }],
])('applies a pause, and then %s to new and redriven events together', async (_, options) => {
  await deadLetter([1, 2, 3]);
  await operator.group(Placed, 'shop').pause();
  await shop(async (order) => {
    record(order);
    await sleep(world.clock, 1_000);
  }, options);
  await operator.publish(Placed, 4, { key: '4' });
  await redrive();
  expect(seen).toEqual([]);
  await operator.group(Placed, 'shop').resume();
  await world.pass(900);
  expect(seen).toHaveLength(2);
  await world.pass(2_000);
  expect((seen as number[]).toSorted((left, right) => left - right)).toEqual([1, 2, 3, 4]);
});

it('gives them to an idempotent batch handler of a pattern, which does not match their channel', async () => {
  await deadLetter([1, 2, 3]);
  await redrive();
  const bus = world.bus('shop');
  const options = { batch: { size: 10 }, idempotent: { ttlMs: DAY_MS, store: new MemoryDedupeStore(nodeClock) } };
  bus.subscribe(topicPattern(/^orders\./, json<number>()), (orders) => record(orders.length), options);
  await bus.start();
  await world.pass(1_000);
  expect(seen).toEqual([3]);
  expect(bus.health().lanes.map(({ channel }) => channel)).toEqual([Placed.name]);
});

it('hands a partition to a new instance only after its redriven events have finished', async () => {
  await deadLetter(range(10));
  const slow = async (order: unknown): Promise<void> => {
    record(order);
    await sleep(world.clock, 5_000);
  };
  await shop(slow);
  await redrive();
  const joining = shop(slow);
  await world.pass(20_000);
  expect((await joining).health().lanes[0]!.assigned).toHaveLength(1);
  expect(seen).toHaveLength(10);
});

it('continues the attempts and the backoff in the next instance', async () => {
  await deadLetter([1]);
  const options = { retry: { attempts: 2, backoff: fixed(60_000) } };
  const fail = (_: unknown, { attempt }: Message): never => {
    record(attempt);
    throw new Error('still broken');
  };
  const first = await shop(fail, options);
  await redrive();
  await first.close();
  await shop(fail, options);
  await world.pass(10_000);
  expect(seen).toEqual([1]);
  await world.pass(300_000);
  expect(seen).toEqual([1, 2]);
  expect(await errors()).toEqual(['', 'still broken']);
});

it('dead-letters an event again whose runs never end', async () => {
  await deadLetter([1]);
  await redrive();
  for (let start = 0; start < 7; start++) {
    const bus = await shop((order) => new Promise(() => record(order)), { retry: { attempts: 1 } });
    await Promise.all([bus.close(), world.pass(5_000)]);
  }
  expect(seen).toHaveLength(5);
  expect(await errors()).toEqual(['', expect.stringContaining('5 runs in a row were interrupted')]);
});

it.each(['barrier', 'run', 'event'])(
  'is down while it cannot write the %s record, and runs the event once',
  async (kind) => {
    await deadLetter([1]);
    const engine = newEngine();
    const publish = engine.publish.bind(engine);
    const outage = jest.spyOn(engine, 'publish').mockImplementation(async (messages) => {
      if (!messages.some(({ key }) => key && fromUtf8(key).startsWith(kind))) return await publish(messages);
      throw new TrunklineError('ENGINE_UNAVAILABLE', 'no leader');
    });
    const bus = await shop((_, { attempt }) => record(attempt), {}, { engine });
    await redrive();
    await world.pass(30_000);
    expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ reason: expect.stringContaining('no leader') }] });
    outage.mockRestore();
    await world.pass(10_000);
    expect({ attempts: seen, status: bus.health().status }).toEqual({ attempts: [1], status: 'up' });
  },
);

it('gives a waiting event to the next instance of a broadcast group, and not to later ones', async () => {
  await deadLetter([1], { broadcast: true });
  await redrive(`${GROUP}.broadcast`);
  for (const name of ['next', 'later']) await shop(() => record(name), { broadcast: true });
  expect(seen).toEqual(['next']);
});

it('does not repeat a finished event whose redrive lost its acknowledgement and was repeated', async () => {
  await deadLetter([1]);
  const engine = newEngine();
  const publish = engine.publish.bind(engine);
  operator = await shop(record, {}, { engine });
  const outage = jest.spyOn(engine, 'publish').mockImplementation(async (messages) => {
    await publish(messages);
    if (messages.some(({ isCopy }) => isCopy)) throw new TrunklineError('ENGINE_UNAVAILABLE', 'no response');
  });
  await expect(redrive()).rejects.toThrow('no response');
  await world.pass(1_000);
  expect(seen).toEqual([1]);
  outage.mockRestore();
  await redrive();
  expect(seen).toEqual([1]);
});

it('reaches a service with another sharedTopicPrefix', async () => {
  await deadLetter([1]);
  await shop(record, {}, { sharedTopicPrefix: 'team.' });
  await redrive();
  expect(seen).toEqual([1]);
});

it('runs an event whose partition does not exist', async () => {
  const engine = newEngine();
  await shop((_, { channel, partition }) => record({ channel, partition }), {}, { engine });
  const origin = Object.entries({ 'tl-origin-channel': Placed.name, 'tl-origin-partition': '7' });
  const headers = new Map(origin.map(([name, value]) => [name, utf8(value)]));
  await engine.publish([{ channel: `${GROUP}.dead`, value: utf8('1'), headers }]);
  await redrive();
  expect(seen).toEqual([{ channel: Placed.name, partition: 1 }]);
});
