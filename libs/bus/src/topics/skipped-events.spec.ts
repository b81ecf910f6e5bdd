import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import type { OutgoingMessage } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import type { SubscribeOptions } from '../core/options/handler-options.js';
import { readHistory } from '../engine-kit/read-history.js';
import { busInternals } from '../runtime/bus-internals.js';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const CHECKPOINTS = 'trunkline.tl-checkpoints';
const storeMessages = Reflect.get(MemoryEngine.prototype, 'publish');

let world: BusWorld;
let shop: Bus;
let refunds: string[];
let placed: string[];
let logged: string[];
let topicOptions: { partitions: number; external?: boolean };
let checkpointWrites: number;
let checkpointError: Error | undefined;
let failedWrites: OutgoingMessage[];
let failsOnlyDeletions: boolean;

beforeEach(async () => {
  [world, refunds, placed, logged, topicOptions] = [new BusWorld(), [], [], [], { partitions: 1 }];
  [checkpointWrites, checkpointError, failedWrites, failsOnlyDeletions] = [0, undefined, [], false];
  jest.spyOn(MemoryEngine.prototype, 'publish').mockImplementation(function (this: MemoryEngine, messages, ...rest) {
    if (messages[0]?.channel !== CHECKPOINTS) return storeMessages.call(this, messages, ...rest);
    const isDeletion = messages[0].value === null;
    if (!isDeletion) checkpointWrites += 1;
    if (checkpointError === undefined || (failsOnlyDeletions && !isDeletion))
      return storeMessages.call(this, messages, ...rest);
    failedWrites.push(...messages);
    return Promise.reject(checkpointError);
  });
  await world.pass(60 * MINUTE_MS);
  shop = world.bus('shop');
  await shop.start();
});
afterEach(async () => {
  await world.close();
  jest.restoreAllMocks();
});

function contracts(hasRefunds: boolean, options = topicOptions) {
  const Orders = topic('orders', text(), options);
  const Placed = Orders.eventKind('placed', text());
  return { Orders, Placed, Refunded: hasRefunds ? Orders.eventKind('refunded', text()) : Placed };
}

type Release = 'unaware' | 'ignoring' | 'handling';

function create(): Bus {
  const log = (line: string): void => void logged.push(line);
  return world.bus('billing', { logger: { debug() {}, info() {}, warn: log, error: log } });
}

async function deploy(release: Release, options: SubscribeOptions = {}, waitMs = 3_000): Promise<Bus> {
  const [bus, { Placed, Refunded }] = [create(), contracts(release !== 'unaware')];
  bus.subscribe(
    Placed,
    (id) => (id === 'stuck' && release === 'unaware' ? Promise.reject(new Error(id)) : void placed.push(id)),
    options,
  );
  if (release === 'handling') bus.subscribe(Refunded, (id) => void refunds.push(id), options);
  await bus.start();
  await world.pass(waitMs);
  return bus;
}

async function publish(kind: 'Placed' | 'Refunded', ...ids: string[]): Promise<void> {
  const contract = contracts(true, { partitions: topicOptions.partitions })[kind];
  await Promise.all(ids.map((id) => shop.publish(contract, id, { key: id })));
  await world.pass(100);
}

async function replace(bus: Bus, release: Release, options?: SubscribeOptions): Promise<Bus> {
  await bus.close();
  return await deploy(release, options);
}

const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}${at}`);
const healthOf = (bus: Bus) => bus.health().lanes[0]!;

it('runs the skipped events once, also those beyond an unfinished event', async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'a');
  await publish('Placed', 'stuck');
  await publish('Refunded', 'b', 'stuck');
  logged = [];
  const next = await replace(old, 'handling');
  await publish('Refunded', 'c');
  await world.pass(MINUTE_MS);
  const last = await replace(next, 'handling');
  expect(refunds.toSorted()).toEqual(['a', 'b', 'c', 'stuck']);
  expect({ logged, status: last.health().status }).toEqual({ logged: [], status: 'up' });
});

it('writes once for each owner and five minutes while a kind stays ignored', async () => {
  let bus = await deploy('unaware');
  checkpointWrites = 0;
  for (let round = 0; round < 20; round++) await publish('Refunded', ...names(`${round}-`, 300));
  expect(checkpointWrites).toBe(1);
  bus = await replace(bus, 'unaware');
  await publish('Refunded', 'soon', 'also soon');
  expect(checkpointWrites).toBe(2);
  await world.pass(6 * MINUTE_MS);
  await publish('Refunded', 'later');
  expect({ checkpointWrites, logged, dead: healthOf(bus).deadLettered }).toEqual({
    checkpointWrites: 3,
    logged: [],
    dead: 0,
  });
  await replace(bus, 'handling');
  expect([refunds.length, new Set(refunds).size]).toEqual([6_003, 6_003]);
});

it('runs each event once while partitions move between old and new instances', async () => {
  topicOptions = { partitions: 6 };
  const instances = [await deploy('unaware'), await deploy('unaware')];
  for (const [step, release] of (['handling', 'handling', 'unaware', 'handling', 'handling'] as const).entries()) {
    await publish('Refunded', ...names(`before ${step}-`, 12));
    instances.push(await deploy(release, {}, 0));
    await publish('Refunded', ...names(`after ${step}-`, 12));
    await instances.shift()!.close();
  }
  await world.pass(5_000);
  const dead = await Array.fromAsync(shop.deadLetters('orders.billing').list());
  expect({ runs: refunds.length, events: new Set(refunds).size, dead }).toEqual({ runs: 120, events: 120, dead: [] });
});

it('forgets the events once the kind is defined without a handler', async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'a');
  const ignoring = await replace(old, 'ignoring');
  await publish('Refunded', 'b');
  await replace(ignoring, 'handling');
  await publish('Refunded', 'c');
  expect(refunds).toEqual(['c']);
});

it('keeps the events while a held instance may still add their handler', async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'a');
  await old.close();
  const [bus, { Placed, Refunded }] = [create(), contracts(true)];
  busInternals(bus).handlerControl.hold();
  const first = bus.subscribe(Placed, () => {}, { from: 'latest' });
  await bus.start();
  await world.pass(5_000);
  bus.subscribe(Refunded, (id) => void refunds.push(id), { from: 'latest' });
  await Promise.all([first.ready(), world.pass(3_000)]);
  expect(refunds).toEqual(['a']);
});

it("gives them to the topic's own handler", async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'a');
  await old.close();
  const bus = create();
  bus.subscribe(contracts(false).Orders, (id, { kind }) => void refunds.push(`${kind} ${id}`));
  await Promise.all([bus.start(), world.pass(3_000)]);
  expect(refunds).toEqual(['refunded a']);
});

it.each([{}, { from: 'latest' }] as const)('runs them all if the handler comes within a day, with %j', async (from) => {
  const old = await deploy('unaware', from);
  await publish('Refunded', 'first');
  await old.close();
  await world.pass(DAY_MS - MINUTE_MS);
  const next = await deploy('handling', from);
  expect({ refunds, logged, status: next.health().status }).toEqual({ refunds: ['first'], logged: [], status: 'up' });
});

describe('events that are older than 15 minutes, of a kind that is older than a day', () => {
  async function skipOldAndRecent(old: Bus): Promise<Bus> {
    await publish('Refunded', 'old');
    await old.close();
    await world.pass(DAY_MS + 20 * MINUTE_MS);
    old = await deploy('unaware');
    await publish('Refunded', 'recent');
    return old;
  }

  it.each([
    ['earliest', ['old', 'recent']],
    ['latest', ['recent']],
  ] as const)('follow from: %s', async (from, expected) => {
    const next = await replace(await skipOldAndRecent(await deploy('unaware')), 'handling', { from });
    expect({ refunds, status: next.health().status }).toEqual({ refunds: expected, status: 'up' });
    await replace(next, 'handling', { from: 'earliest' });
    expect(refunds).toEqual(expected);
  });

  it('wait without from, also after a restart, while newer ones run', async () => {
    let bus = await replace(await skipOldAndRecent(await deploy('unaware')), 'handling');
    await publish('Refunded', 'new');
    await world.pass(20 * MINUTE_MS);
    bus = await replace(bus, 'handling');
    expect(refunds).toEqual(['recent', 'new']);
    expect(healthOf(bus).reason).toMatch(/"refunded".*from: 'earliest'.*from: 'latest'/);
    expect(logged).toEqual(Array(2).fill(`orders.billing: ${healthOf(bus).reason}`));
    bus = await replace(bus, 'handling', { from: 'earliest' });
    expect({ refunds, status: bus.health().status }).toEqual({ refunds: ['recent', 'new', 'old'], status: 'up' });
  });

  it.each([{}, { from: 'latest' }] as const)('run after a rollback, with %j', async (options) => {
    const first = await deploy('handling', options);
    await publish('Refunded', 'first');
    await replace(await skipOldAndRecent(await replace(first, 'unaware', options)), 'handling', options);
    expect(refunds).toEqual(['first', 'old', 'recent']);
  });

  it.each([
    ['earliest', 1],
    ['latest', undefined],
  ] as const)('count as missed after their deletion only if wanted, with from: %s', async (from, missed) => {
    const first = await deploy('unaware');
    await publish('Refunded', 'deleted');
    const old = await skipOldAndRecent(first);
    await busInternals(shop).connection.engine.capabilities.admin.deleteBefore!('orders', 0, 1);
    const next = await replace(old, 'handling', { from });
    expect({ missed: healthOf(next).missed, last: refunds.at(-1) }).toEqual({ missed, last: 'recent' });
    expect(logged).toEqual(missed ? [expect.stringContaining('missed up to 1 event of the kind "refunded"')] : []);
    expect(healthOf(await replace(next, 'handling', { from })).missed).toBeUndefined();
  });
});

it('does not repeat what an owner that ignores the ranges has handled later', async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'skipped');
  await old.close();
  const plain = create();
  plain.subscribe(topic('orders', text(), topicOptions), (id) => void refunds.push(id));
  await Promise.all([plain.start(), world.pass(6 * MINUTE_MS)]);
  await publish('Refunded', 'handled');
  await replace(plain, 'handling');
  expect(refunds).toEqual(['handled', 'skipped']);
});

it('does not pass an event before its range is stored, and continues with other keys', async () => {
  const old = await deploy('unaware');
  checkpointError = new TrunklineError('ENGINE_UNAVAILABLE', 'no leader');
  await publish('Refunded', 'a');
  await publish('Placed', 'b');
  await world.pass(15_000);
  expect({ placed, skipped: healthOf(old).skippedKinds }).toEqual({ placed: ['b'], skipped: undefined });
  expect(healthOf(old).reason).toContain('no leader');
  checkpointError = undefined;
  await world.pass(2_000);
  expect({ status: old.health().status, skipped: healthOf(old).skippedKinds }).toEqual({
    status: 'up',
    skipped: { refunded: 1 },
  });
  await replace(old, 'handling');
  expect(refunds).toEqual(['a']);
});

describe('a write that reaches the server after its process has lost the partition', () => {
  async function closeWithLateWrite(bus: Bus): Promise<() => Promise<void>> {
    await bus.close();
    checkpointError = undefined;
    expect(failedWrites).not.toEqual([]);
    return () => busInternals(shop).connection.engine.publish(failedWrites);
  }

  it("does not shorten its successor's range", async () => {
    const old = await deploy('unaware');
    checkpointError = new TrunklineError('ENGINE_UNAVAILABLE', 'timed out');
    await publish('Refunded', 'a');
    const arrive = await closeWithLateWrite(old);
    await world.pass(6 * MINUTE_MS);
    await publish('Refunded', 'b');
    const successor = await deploy('unaware');
    await arrive();
    await replace(await replace(successor, 'handling'), 'handling');
    expect(refunds).toEqual(['a', 'b']);
  });

  it('does not delete the range under which its successor skips', async () => {
    const old = await deploy('unaware');
    await publish('Refunded', 'a');
    [checkpointError, failsOnlyDeletions] = [new TrunklineError('ENGINE_UNAVAILABLE', 'timed out'), true];
    const arrive = await closeWithLateWrite(await replace(old, 'handling'));
    const successor = await deploy('unaware');
    await publish('Refunded', 'b');
    await arrive();
    await replace(successor, 'handling');
    expect(refunds).toEqual(['a', 'b']);
  });

  it('does not erase that the group has handled a kind', async () => {
    checkpointError = new TrunklineError('ENGINE_UNAVAILABLE', 'timed out');
    const arrive = await closeWithLateWrite(await deploy('unaware'));
    const handling = await deploy('handling');
    await arrive();
    const restored = await replace(handling, 'unaware');
    await publish('Refunded', 'a');
    await restored.close();
    await world.pass(2 * DAY_MS);
    await deploy('handling', { from: 'latest' });
    expect(refunds).toEqual(['a']);
  });
});

it('keeps one checkpoint of a partition, however many owners have written it', async () => {
  for (const release of ['unaware', 'unaware', 'handling', 'unaware'] as const) {
    await publish('Refunded', release);
    await (await deploy(release)).close();
    await world.pass(6 * MINUTE_MS);
  }
  const stored = new Map<string, boolean>();
  const { engine } = busInternals(shop).connection;
  for await (const { key, value } of readHistory({ engine, clock: world.clock }, CHECKPOINTS))
    stored.set(Buffer.from(key!).toString(), value !== null);
  expect([...stored].filter(([key, isLive]) => isLive && key.includes('/skipped'))).toHaveLength(1);
});

it('says so if it may not store ranges, and stores them once it may', async () => {
  checkpointError = new TrunklineError('ENGINE_REFUSED', 'TOPIC_AUTHORIZATION_FAILED');
  const old = await deploy('unaware');
  expect(logged).toEqual([]);
  await publish('Refunded', 'a', 'b');
  expect(healthOf(old)).toMatchObject({ skippedKinds: { refunded: 2 }, notice: expect.stringContaining('plan') });
  expect(logged).toEqual([expect.stringContaining('TOPIC_AUTHORIZATION_FAILED')]);
  checkpointError = undefined;
  await world.pass(2 * MINUTE_MS);
  await publish('Refunded', 'c');
  expect(healthOf(old).notice).toBeUndefined();
  await replace(old, 'handling');
  expect(refunds).toEqual(['c']);
});

it('runs them in batches, and only after their group is resumed', async () => {
  const old = await deploy('unaware');
  await publish('Refunded', ...names('r', 6));
  await old.group(contracts(false).Orders).pause();
  await old.close();
  const [bus, { Orders, Refunded }, batches] = [create(), contracts(true), [] as number[]];
  bus.subscribe(Refunded, (ids) => void batches.push(ids.length), { batch: { size: 3, waitMs: 100 } });
  await Promise.all([bus.start(), world.pass(5_000)]);
  expect(batches).toEqual([]);
  await Promise.all([bus.group(Orders).resume(), world.pass(1_000)]);
  expect(batches).toEqual([3, 3]);
});

it('leaves copied events that have not run for the next handler after a rollback', async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'a');
  const group = shop.group(contracts(false).Orders, 'billing');
  await group.pause();
  const restored = await replace(await replace(old, 'handling'), 'unaware');
  await Promise.all([group.resume(), world.pass(5_000)]);
  expect({ refunds, dead: healthOf(restored).deadLettered }).toEqual({ refunds: [], dead: 0 });
  await replace(restored, 'handling');
  expect(refunds).toEqual(['a']);
});

it.each([
  ['a broadcast group', { broadcast: true }, {}],
  ['an external topic', {}, { external: true }],
])('stores nothing for %s', async (_, options, external) => {
  await publish('Placed', 'creates the topic');
  topicOptions = { ...topicOptions, ...external };
  const old = await deploy('unaware', options);
  await publish('Refunded', 'a');
  expect({ checkpointWrites, skipped: healthOf(old).skippedKinds }).toEqual({
    checkpointWrites: 0,
    skipped: { refunded: 1 },
  });
});

it("closes a range after an outage, in a release with only the topic's handler", async () => {
  const old = await deploy('unaware');
  await publish('Refunded', 'skipped');
  await old.close();
  checkpointError = new TrunklineError('ENGINE_UNAVAILABLE', 'no leader');
  const plain = create();
  plain.subscribe(topic('orders', text(), topicOptions), (id) => void placed.push(id));
  await plain.start();
  await publish('Refunded', 'handled');
  await world.pass(MINUTE_MS);
  expect({ placed, status: plain.health().status }).toEqual({ placed: ['handled'], status: 'down' });
  checkpointError = undefined;
  await world.pass(3_000);
  expect(plain.health().status).toBe('up');
  await replace(plain, 'handling');
  expect(refunds).toEqual(['skipped']);
});
