import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import type { SubscribeOptions } from '../core/options/handler-options.js';
import { fixed } from '../core/options/retry.js';
import { closed } from './skipped-ranges.js';

const DAY_MS = 86_400_000;

let world: BusWorld;
let shop: Bus;
let paid: string[];
let isBlocked: boolean;

function contracts(hasRefunds: boolean) {
  const Orders = topic('orders', text(), { partitions: 1 });
  const Placed = Orders.eventKind('placed', text());
  return { Orders, Placed, Refunded: hasRefunds ? Orders.eventKind('refunded', text()) : Placed };
}
const { Orders, Placed, Refunded } = contracts(true);

beforeEach(async () => {
  [world, paid, isBlocked] = [new BusWorld(), [], true];
  shop = world.bus('shop');
  await shop.start();
});
afterEach(() => world.close());

/** Every run for the key `ada` fails while `isBlocked`. */
async function deploy(hasRefunds: boolean, from: SubscribeOptions['from'] | null = 'earliest'): Promise<Bus> {
  const [bus, kinds] = [world.bus('billing', { logger: silentLogger }), contracts(hasRefunds)];
  const options = { retry: { attempts: 100, backoff: fixed(1_000) }, ...(from !== null && { from }) };
  const handle = (id: string): void => {
    if (isBlocked && id.startsWith('ada')) throw new Error('try again');
    if (id.includes('refund')) paid.push(id);
  };
  bus.subscribe(kinds.Placed, handle, options);
  if (hasRefunds) bus.subscribe(kinds.Refunded, handle, options);
  await bus.start();
  await world.pass(3_000);
  return bus;
}

async function refund(publisher: Bus, keys: readonly string[]): Promise<string[]> {
  const ids = keys.map((key, at) => `${key} refund ${at}`);
  await Promise.all(ids.map((id, at) => publisher.publish(Refunded, id, { key: keys[at]! })));
  await world.pass(3_000);
  return ids;
}

async function stopForTwoDays(bus: Bus): Promise<void> {
  await bus.close();
  await world.pass(2 * DAY_MS);
  isBlocked = false;
}

async function replayWithoutRefunds(target: 'earliest' | Date): Promise<void> {
  const restored = await deploy(false);
  const group = restored.group(Orders);
  await group.pause();
  await Promise.all([group.moveTo(target), world.pass(5_000)]);
  await Promise.all([group.resume(), world.pass(3_000)]);
  await restored.close();
}

// With 600 events, the progress has a summary beside its ranges.
describe.each([6, 600])('%i refunds, of which every other one has a blocked key', (length) => {
  const keys = Array.from({ length }, (_, at) => (at % 2 === 0 ? 'ada' : `key-${at}`));

  it('run once if from is set after their handler has run the blocked ones', async () => {
    const old = await deploy(false);
    await shop.publish(Placed, 'ada', { key: 'ada' });
    const ids = await refund(shop, keys);
    await stopForTwoDays(old);
    await (await deploy(true, null)).close();
    expect(paid).toEqual(ids.filter((id) => id.startsWith('ada')));
    await deploy(true);
    expect(paid.toSorted()).toEqual(ids.toSorted());
  });

  it('run once if a rollback skips the blocked ones', async () => {
    const first = await deploy(true);
    const ids = await refund(shop, keys);
    await stopForTwoDays(first);
    await (await deploy(false)).close();
    await deploy(true);
    expect(paid.toSorted()).toEqual(ids.toSorted());
  });
});

it.each([
  ['bob', 'ada', 'cy'],
  ['ada', 'bob', 'cy'],
])('runs handled events again if their group is replayed after the rollback: %s, %s, %s', async (...keys) => {
  const first = await deploy(true);
  const ids = await refund(shop, keys);
  await stopForTwoDays(first);
  await replayWithoutRefunds('earliest');
  paid = [];
  await deploy(true);
  expect(paid.toSorted()).toEqual(ids.toSorted());
});

it('runs only the replayed events again if the replay starts after the blocked one', async () => {
  const first = await deploy(true);
  await refund(shop, ['ada', 'bob']);
  const replayed = new Date(world.clock.nowMs());
  await refund(shop, ['cy']);
  await stopForTwoDays(first);
  await replayWithoutRefunds(replayed);
  await deploy(true);
  expect(paid.toSorted()).toEqual(['ada refund 0', 'bob refund 1', 'cy refund 0', 'cy refund 0']);
});

it('runs the events of a replay that release 0.11.0 has added to a range', () => {
  const atOpen = { position: 5, finished: [{ from: 6, until: 9 }] };
  const range = { kind: 'refunded', from: 0, sinceMs: 0, untilMs: 1, atOpen };
  const owner = { finishedUntil: 9, inherited: { position: 9, finished: [] } };
  expect(closed(range, owner)).toEqual([{ ...range, until: 9, atOpen: undefined }]);
});

describe('a release with a handler of the topic, and no kinds', () => {
  async function runWithoutKinds(key: string): Promise<void> {
    const bus = world.bus('billing');
    bus.subscribe(topic('orders', text(), { partitions: 1 }), (id) => void paid.push(`topic: ${id}`));
    await bus.start();
    await refund(shop, [key]);
    expect(bus.health().status).toBe('up');
    await bus.close();
  }

  it.each(['earliest', 'latest', null] as const)(
    "leaves only the skipped events to the kind's handler, with from: %s",
    async (from) => {
      const old = await deploy(false);
      await refund(shop, ['bob']);
      await old.close();
      await runWithoutKinds('cy');
      await world.pass(DAY_MS / 2);
      await deploy(true, from);
      expect(paid).toEqual(['topic: cy refund 0', 'bob refund 0']);
    },
  );

  it("does not make a later handler with from: 'latest' run old events", async () => {
    await runWithoutKinds('cy');
    const old = await deploy(false);
    await refund(shop, ['bob']);
    await stopForTwoDays(old);
    await deploy(true, 'latest');
    expect(paid).toEqual(['topic: cy refund 0']);
  });
});

it('runs a replayed event that had a dead letter before the replay', async () => {
  const first = await deploy(true);
  const ids = await refund(shop, ['bob', 'ada', 'cy']);
  await world.pass(150_000);
  expect(first.health().lanes[0]!.deadLettered).toBe(1);
  await shop.deadLetters('orders.billing').discard(0);
  await stopForTwoDays(first);
  await replayWithoutRefunds('earliest');
  paid = [];
  await deploy(true);
  expect(paid.toSorted()).toEqual(ids.toSorted());
});

it('leaves a dead letter between two skipped events to its redrive', async () => {
  const old = await deploy(false);
  const ids = await refund(shop, ['bob']);
  const canary = await deploy(true);
  ids.push(...(await refund(canary, ['cy'])));
  await canary.close();
  await world.pass(150_000);
  ids.push(...(await refund(shop, ['dee'])));
  expect(old.health().lanes[0]!.deadLettered).toBe(1);
  await old.close();
  await deploy(true);
  await Promise.all([shop.deadLetters('orders.billing').redrive(), world.pass(5_000)]);
  expect(paid.toSorted()).toEqual(ids);
});
