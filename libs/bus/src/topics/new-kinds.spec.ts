import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { topic } from '../core/contracts/contract.js';
import type { BusOptions } from '../core/options/bus-options.js';
import { busInternals } from '../runtime/bus-internals.js';

const Users = topic('users', text(), { partitions: 1, kindHeader: 'type' });
const Created = Users.eventKind('created', text());
const Deleted = Users.eventKind('deleted', text());
const ANNOUNCING = { announcements: true };
const WAIT_MS = 120_000;
const ignore = (): void => {};

let harness: BusWorld;
let seen: string[];
beforeEach(() => void ([harness, seen] = [new BusWorld(), []]));
afterEach(() => harness.close());

async function start(kinds: readonly (typeof Created)[], options: Partial<BusOptions> = {}): Promise<Bus> {
  const bus = harness.bus(kinds.length > 0 ? 'shop' : 'accounts', options);
  for (const each of kinds) bus.subscribe(each, (id, { kind, attempt }) => void seen.push(`${kind} ${id} #${attempt}`));
  await bus.start();
  await harness.pass(1_000);
  return bus;
}

/** The old instance keeps the only partition. */
async function startDeploy(options: Partial<BusOptions> = {}): Promise<{ old: Bus; next: Bus }> {
  const [old, next] = [await start([Created], options), await start([Created, Deleted], options)];
  expect(old.health().lanes[0]!.assigned).toHaveLength(1);
  return { old, next };
}

async function publish(bus: Bus, kind: typeof Created, ...keys: string[]): Promise<void> {
  await Promise.all(keys.map((key) => bus.publish(kind, key, { key })));
  await harness.pass(100);
}

async function stop(bus: Bus): Promise<void> {
  await bus.close();
  await harness.pass(1_000);
}

async function replay(bus: Bus): Promise<void> {
  const group = bus.group(Users);
  await group.pause();
  await Promise.all([group.moveTo('earliest'), harness.pass(5_000)]);
  await group.resume();
  await harness.pass(1_000);
}

function outcomes(bus: Bus): { isHolding: boolean; dead: number; skipped: number } {
  const { notice = '', deadLettered, skippedKinds } = bus.health().lanes[0]!;
  return { isHolding: notice.includes('"deleted"'), dead: deadLettered, skipped: skippedKinds?.['deleted'] ?? 0 };
}
const HOLDING = { isHolding: true, dead: 0, skipped: 0 };

describe.each([
  ['its own service, without announcements', {}, (next: Bus) => Promise.resolve(next)],
  ['its own service, with a prefix', { channelNames: { prefix: 'test.' } }, (next: Bus) => Promise.resolve(next)],
  ['another service', ANNOUNCING, () => start([])],
])('a new kind that is published by %s', (_, options, publisherOf) => {
  it('holds only its key, beyond the look-ahead, and uses no attempt', async () => {
    const { old, next } = await startDeploy(options);
    const publisher = await publisherOf(next);
    await publish(publisher, Deleted, 'ada');
    await publish(publisher, Created, ...Array<string>(3_000).fill('ada'));
    await publish(publisher, Created, 'bob');
    await harness.pass(10_000);
    expect({ seen, status: old.health().status }).toEqual({ seen: ['created bob #1'], status: 'up' });
    expect(outcomes(old)).toEqual(HOLDING);
    await harness.pass(60_000);
    expect(old.health()).toMatchObject({ status: 'down', lanes: [{ reason: expect.stringContaining('"deleted"') }] });
    await stop(old);
    expect(seen).toEqual(['created bob #1', 'deleted ada #1', ...Array<string>(3_000).fill('created ada #1')]);
  });

  it('becomes a dead letter after one wait for all its events, also in an instance that the rollback starts', async () => {
    const { old, next } = await startDeploy(options);
    const publisher = await publisherOf(next);
    await publish(publisher, Deleted, 'ada', 'ada', 'ada');
    await publish(publisher, Created, 'ada');
    for (const bus of [next, old]) await stop(bus);
    const restored = await start([Created], options);
    await harness.pass(WAIT_MS - 5_000);
    expect(outcomes(restored)).toEqual(HOLDING);
    await harness.pass(10_000);
    expect(outcomes(restored)).toEqual({ isHolding: false, dead: 3, skipped: 0 });
    expect({ seen, status: restored.health().status }).toEqual({ seen: ['created ada #1'], status: 'up' });
  });

  it('is skipped by a replay straight after its handler was removed', async () => {
    const before = await start([Created, Deleted], options);
    await publish(await publisherOf(before), Deleted, 'ada', 'bob');
    await stop(before);
    const after = await start([Created], options);
    await replay(after);
    expect(outcomes(after)).toEqual({ isHolding: false, dead: 0, skipped: 2 });
  });

  it('is not skipped by a replay while it is unfinished', async () => {
    const { old, next } = await startDeploy(options);
    await publish(await publisherOf(next), Deleted, 'ada');
    await stop(next);
    await replay(old);
    expect(outcomes(old)).toEqual(HOLDING);
  });
});

it('waits for as long as an instance announces the handler, and skips the kind once none does', async () => {
  const [{ old, next }, publisher] = [await startDeploy(ANNOUNCING), await start([])];
  await publish(publisher, Deleted, 'ada');
  const invalid = ['{', 'null', '{"handlers":[null]}', '{"handlers":[{"group":"users.shop","eventKinds":1}]}'];
  const record = { channel: 'trunkline.announcements', headers: new Map() };
  await busInternals(publisher).connection.engine.publish(invalid.map((value) => ({ ...record, value: utf8(value) })));
  await harness.pass(3 * WAIT_MS);
  expect(outcomes(old)).toEqual(HOLDING);
  await stop(next);
  await publish(publisher, Deleted, 'bob');
  await harness.pass(WAIT_MS + 1_000);
  expect(outcomes(old)).toEqual({ isHolding: false, dead: 1, skipped: 1 });
});

it('takes further events for a sign of the handler if announcements are off', async () => {
  const { old, next } = await startDeploy();
  for (const key of ['ada', 'bob', 'eve']) {
    await publish(next, Deleted, key);
    await harness.pass(WAIT_MS - 10_000);
  }
  expect(outcomes(old)).toEqual(HOLDING);
});

it('holds a redriven event for the new instance of a second deploy', async () => {
  const { old, next } = await startDeploy(ANNOUNCING);
  await publish(next, Deleted, 'ada');
  await stop(next);
  await harness.pass(2 * WAIT_MS);
  const fixed = await start([Created, Deleted], ANNOUNCING);
  await Promise.all([fixed.deadLetters('users.shop').redrive(), harness.pass(5_000)]);
  expect(outcomes(old)).toEqual({ isHolding: true, dead: 1, skipped: 0 });
  await stop(old);
  expect(seen).toEqual(['deleted ada #1']);
});

it("treats the events of an earlier day as history, unless they were published in the instance's lifetime", async () => {
  const { old, next } = await startDeploy();
  await old.group(Users).pause();
  await harness.pass(1_000);
  await publish(next, Deleted, 'ada');
  await stop(next);
  await harness.pass(25 * 3_600_000);
  await old.group(Users).resume();
  await harness.pass(1_000);
  expect(outcomes(old)).toEqual(HOLDING);
  await stop(old);
  expect(outcomes(await start([Created]))).toEqual({ isHolding: false, dead: 0, skipped: 1 });
});

it('becomes a dead letter if a deploy is rolled back after more than a day', async () => {
  const { old, next } = await startDeploy();
  await old.group(Users).pause();
  await harness.pass(1_000);
  await publish(next, Deleted, 'ada');
  await harness.pass(25 * 3_600_000);
  const announced = await start([Created, Deleted], ANNOUNCING);
  for (const bus of [announced, next, old]) await stop(bus);
  const restored = await start([Created], ANNOUNCING);
  await restored.group(Users).resume();
  await harness.pass(WAIT_MS + 5_000);
  expect(outcomes(restored)).toEqual({ isHolding: false, dead: 1, skipped: 0 });
});

it('is skipped immediately by broadcast groups, and by groups in which no instance handles it', async () => {
  const [old, next] = [harness.bus('shop', ANNOUNCING), harness.bus('shop', ANNOUNCING)];
  const handles = [{}, { broadcast: true }].map((options) => old.subscribe(Created, ignore, options));
  for (const options of [{ group: 'mail' }, { group: 'audit' }, { broadcast: true }])
    next.subscribe(Deleted, ignore, options);
  await Promise.all([old.start(), next.start(), harness.pass(1_000)]);
  await publish(next, Deleted, 'ada');
  expect(handles.map((handle) => handle.health().skippedKinds)).toEqual([{ deleted: 1 }, { deleted: 1 }]);
});

it('names the handling groups in a header, unless that could take the event over a limit', async () => {
  const bus = harness.bus('shop');
  bus.subscribe(Deleted, ignore);
  bus.subscribe(Users, ignore, { group: 'audit' });
  bus.subscribe(Users, ignore, { broadcast: true });
  await bus.start();
  await bus.publish(Deleted, 'ada');
  await bus.publish(Users, 'ada', { headers: { type: 'created' } });
  await bus.publish(Users, 'ada');
  const headers = Object.fromEntries(Array.from({ length: 92 }, (_, at) => [`x-${at}`, '']));
  await bus.publish(Deleted, 'ada', { headers });
  const found: unknown[] = [];
  for await (const { message } of bus.history(Users)) found.push(message.header('tl-handled-by'));
  expect(found).toEqual(['users.shop,users.shop.audit', 'users.shop.audit', undefined, undefined]);
});
