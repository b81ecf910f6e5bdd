import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { breakingChanges } from '../operations/async-api/changes.js';
import { asyncApi } from '../operations/async-api/document.js';
import { MemoryDedupeStore } from '../pipeline/consume/delivery/memory-dedupe-store.js';
import { json, text } from '../core/contracts/codec.js';
import { type Contract, topic } from '../core/contracts/contract.js';

const Orders = topic('orders', text());
const Placed = Orders.eventKind('placed', text());
const Cancelled = Orders.eventKind('cancelled', text());
const Refunds = topic('refunds', text());
const ignore = (): void => {};

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

it.each<[string, () => unknown]>([
  ['is defined twice', () => Orders.eventKind('placed', text())],
  ['1 to 256 bytes', () => Orders.eventKind('', text())],
  ['must be a codec', () => Orders.eventKind('paid', text as never)],
  ['kindHeader must be', () => topic('a', text(), { kindHeader: 'content-type' })],
  ['external must be true or false', () => topic('a', text(), { external: 'false' as never })],
  ['pass the topic itself', () => harness.bus('shop').table(Placed)],
  ['is listed twice', () => harness.bus('shop').subscribe([Placed, Placed], ignore)],
])('rejects invalid use: %s', (problem, use) => expect(use).toThrow(problem));

it('rejects a handler that conflicts with its group, and registers no part of it', () => {
  const bus = harness.bus('shop');
  const rate = { count: 1, perMs: 1_000 };
  bus.subscribe(Placed, ignore, { rate });
  expect(() => bus.subscribe([Cancelled, Placed], ignore, { rate })).toThrow('kind "placed": registered twice');
  expect(() => bus.subscribe(Cancelled, ignore, { rate, concurrency: 2 })).toThrow('concurrency differs');
  expect(() => bus.subscribe([Refunds, Cancelled], ignore, { rate })).toThrow('a list of several topics');
  expect(() => bus.subscribe(topic('orders', text(), { kindHeader: 'type' }), ignore)).toThrow('kindHeader differs');
  expect(bus.health().lanes.map(({ eventKinds }) => eventKinds)).toEqual([['placed']]);
});

it('accepts handlers after the start only until their group would skip their events', async () => {
  const bus = harness.bus('shop');
  await bus.start();
  const handles = [bus.subscribe(Placed, ignore), bus.subscribe(Cancelled, ignore)];
  await harness.pass(1_000);
  expect(() => bus.subscribe(Orders, ignore)).toThrow('its group is already consuming');
  await Promise.all(handles.map((handle) => handle.close()));
  expect(bus.health().lanes).toEqual([]);
});

it('tells apart kinds with the same hash, and closes a handler once its own runs have ended', async () => {
  const Letters = topic('letters', text());
  const kinds = ['Aa', 'BB'].map((name) => Letters.eventKind(name, text()));
  const bus = harness.bus('shop');
  const seen: string[] = [];
  const [first] = kinds.map((kind, at) =>
    bus.subscribe(kind, async (sent) => {
      await new Promise<void>((resolve) => harness.clock.after(2_000 * (at + 1), resolve));
      seen.push(`${kind.kindName} got ${sent}`);
    }),
  );
  await bus.start();
  for (const kind of kinds) await bus.publish(kind, kind.kindName);
  await harness.pass(1_000);
  void first!.close(10_000).then(() => seen.push('closed'));
  await harness.pass(5_000);
  expect(seen).toEqual(['Aa got Aa', 'closed', 'BB got BB']);
});

it('shares concurrency and pauses among the kinds of a group', async () => {
  const bus = harness.bus('shop');
  let started = 0;
  const hold = (): Promise<void> => {
    started += 1;
    return new Promise((resolve) => harness.clock.after(5_000, resolve));
  };
  for (const kind of [Placed, Cancelled]) bus.subscribe(kind, hold, { concurrency: 2 });
  await bus.start();
  await bus.group(Placed).pause();
  await harness.pass(1_000);
  for (const kind of [Placed, Cancelled, Placed, Cancelled]) await bus.publish(kind, 'a');
  await harness.pass(1_000);
  expect(started).toBe(0);
  await bus.group(Orders).resume();
  await harness.pass(1_000);
  expect(started).toBe(2);
  await harness.pass(20_000);
});

it("collects a batch for each kind, in each key's order", async () => {
  const bus = harness.bus('shop');
  const batches: string[] = [];
  bus.subscribe([Placed, Cancelled], (ids, [first]) => void batches.push(`${first?.kind} ${ids.toSorted().join()}`), {
    batch: { size: 10 },
  });
  await bus.start();
  for (const key of ['a', 'b']) for (const kind of [Placed, Cancelled]) await bus.publish(kind, key, { key });
  await harness.pass(1_000);
  expect(batches).toEqual(['placed a,b', 'cancelled a,b']);
});

it('does not take an event for a duplicate of another kind', async () => {
  const bus = harness.bus('shop');
  const seen: unknown[] = [];
  const idempotent = { ttlMs: 60_000, store: new MemoryDedupeStore(harness.clock), key: () => 'order-1' };
  for (const each of [Placed, Cancelled]) bus.subscribe(each, (_, { kind }) => void seen.push(kind), { idempotent });
  await bus.start();
  for (const kind of [Placed, Placed, Cancelled]) await bus.publish(kind, 'a', { key: 'a' });
  await harness.pass(1_000);
  expect(seen).toEqual(['placed', 'cancelled']);
});

it('bounds the counts of skipped kinds, and never skips an unusable kind', async () => {
  const Foreign = topic('foreign', text(), { kindHeader: 'type' });
  const bus = harness.bus('shop');
  const handle = bus.subscribe(Foreign.eventKind('known', text()), ignore);
  await bus.start();
  for (const type of ['', 'x'.repeat(257), '__proto__', ...Array.from({ length: 69 }, (_, at) => `kind-${at}`)])
    await bus.publish(Foreign, 'a', { key: 'a', headers: { type } });
  await harness.pass(1_000);
  const { deadLettered, skippedKinds = {} } = handle.health();
  expect({ deadLettered, names: Object.keys(skippedKinds).length, other: skippedKinds['(other)'] }).toEqual({
    deadLettered: 2,
    names: 61,
    other: 10,
  });
});

it('does not take the CloudEvents type of a plain event for a kind', async () => {
  const Typed = topic('typed', text(), { kindHeader: 'ce_type' });
  const bus = harness.bus('shop');
  const handle = bus.subscribe(Typed.eventKind('known', text()), ignore);
  await bus.start();
  await bus.publish(Typed, 'a');
  await harness.pass(1_000);
  expect(handle.health().deadLettered).toBe(1);
});

it('follows channelNames', async () => {
  const bus = harness.bus('shop', { channelNames: { prefix: 'test.' } });
  const seen: string[] = [];
  for (const each of [Placed, Cancelled])
    bus.subscribe(each, (_, { channel, kind }) => void seen.push(`${channel} ${kind}`));
  await bus.start();
  for (const kind of [Cancelled, Placed]) await bus.publish(kind, 'a', { key: 'a' });
  await harness.pass(1_000);
  expect(seen).toEqual(['test.orders cancelled', 'test.orders placed']);
});

it('documents each kind in AsyncAPI, where only removing one is a breaking change', () => {
  const documentOf = (contract: Contract) => asyncApi({ title: 'Shop', version: '1', contracts: [contract] });
  const [all, fewer] = [documentOf(Placed), documentOf(topic('orders', text()).eventKind('placed', text()))];
  const named = documentOf(topic('orders', text(), { kindHeader: 'type' }).eventKind('placed', json()));
  expect(all.channels['orders']?.messages['kind.cancelled']?.headers).toMatchObject({
    properties: { 'tl-event-kind': { const: 'cancelled' } },
  });
  expect(named.channels['orders']?.messages['kind.placed']).toMatchObject({
    contentType: 'application/json',
    headers: { required: ['type'] },
  });
  expect(breakingChanges(fewer, all)).toEqual([]);
  expect(breakingChanges(all, fewer)).toEqual(['orders: the kind "cancelled" was removed']);
});
