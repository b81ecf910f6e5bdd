import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { Bus, BusOptions } from '@trunkline/bus';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/test-support';
import { json, text } from '../../core/contracts/codec.js';
import { call, queue, topic } from '../../core/contracts/contract.js';
import type { TrunklineError } from '../../core/errors/error.js';
import { wrapEngine } from '../../core/wrap-engine.js';

interface Order {
  readonly note: string;
}

const Events = topic('events', json<Order>());
const Notes = topic('notes', text());
const Jobs = queue('jobs', json<Order>());
const Tracked = queue('tracked', json<Order>(), { tracked: true });
const Price = call('price', { request: json<Order>(), reply: json<number>() });
const Rows = call.stream('rows', { request: json<number>(), item: text() });

const SENDS: Record<string, (bus: Bus, order: Order) => Promise<unknown>> = {
  event: (bus, order) => bus.publish(Events, order),
  job: (bus, order) => bus.enqueue(Jobs, order),
  'tracked job': (bus, order) => bus.enqueue(Tracked, order, { id: `${Math.random()}` }),
};
const order = (): Order => ({ note: 'x'.repeat(1_000) });

let world: BusWorld;
beforeEach(() => void (world = new BusWorld()));
afterEach(() => Promise.all([world.close(), world.pass(60_000)]));

/** A bus whose engine holds back its set-up and its sends from `stall` until `resume`. */
async function stallable(options: Partial<BusOptions> = {}) {
  const memory = new MemoryEngine({ store: world.store, clock: world.clock });
  let stalled: Promise<void> | undefined;
  let resume = (): void => {};
  const after = <T>(step: () => Promise<T>): Promise<T> => stalled?.then(step) ?? step();
  const jobs = memory.capabilities.jobs!;
  const open = jobs.open.bind(jobs);
  jobs.open = (spec) => after(() => open(spec));
  const engine = wrapEngine(memory, {
    ensure: (specs) => after(() => memory.ensure(specs)),
    publish: (...given) => after(() => memory.publish(...given)),
  });
  const bus = world.bus('shop', { engine, ...options });
  await bus.start();
  return {
    bus,
    stall: () => void (stalled = new Promise((resolve) => (resume = resolve))),
    resume: () => ((stalled = undefined), resume()),
  };
}

/** Starts `count` sends, and returns their outcomes as they come. */
function burst(count: number, send: () => Promise<unknown>): string[] {
  const outcomes = Array.from({ length: count }, () => 'pending');
  for (const at of outcomes.keys())
    send().then(
      () => (outcomes[at] = 'done'),
      ({ code }: TrunklineError) => (outcomes[at] = code),
    );
  return outcomes;
}

describe.each([{ maxPendingSendBytes: 3_000 }, { maxPendingSends: 3 }])('under %j', (limits) => {
  it.each([...Object.keys(SENDS), 'text'])('the first %ss are limited while their set-up stalls', async (kind) => {
    const { bus, stall, resume } = await stallable({ limits });
    const send = () => SENDS[kind]?.(bus, order()) ?? bus.publish(Notes, order().note);
    stall();
    const outcomes = burst(5, send);
    await world.pass(10);
    expect(outcomes).toEqual(['pending', 'pending', 'pending', 'OVERLOADED', 'OVERLOADED']);
    resume();
    await world.pass(10);
    const later = burst(2, send);
    await world.pass(10);
    expect([...outcomes.slice(0, 2), ...later]).toEqual(['done', 'done', 'done', 'done']);
  });
});

it('counts the sends that the engine has not acknowledged against those that wait for a set-up', async () => {
  const { bus, stall } = await stallable({ limits: { maxPendingSends: 4 } });
  await bus.publish(Events, order());
  stall();
  burst(2, () => bus.publish(Events, order()));
  const outcomes = burst(3, () => bus.enqueue(Jobs, order()));
  await world.pass(10);
  expect(outcomes).toEqual(['pending', 'pending', 'OVERLOADED']);
});

it('does not let a small send overtake a large one that was rejected for its size', async () => {
  const { bus, stall } = await stallable({ limits: { maxPendingSendBytes: 1_500 } });
  await bus.publish(Notes, '');
  stall();
  const sizes = [1_000, 1_000, 1];
  const outcomes = burst(3, () => bus.publish(Notes, 'x'.repeat(sizes.shift()!)));
  await world.pass(10);
  expect(outcomes).toEqual(['pending', 'OVERLOADED', 'OVERLOADED']);
});

it('limits the bytes of the requests to a hung responder, without failing other sends', async () => {
  const { bus } = await stallable({ limits: { maxPendingSendBytes: 3_500 } });
  await bus.respond(Price, () => new Promise<number>(() => {})).ready();
  const request = () => bus.request(Price, order(), { timeoutMs: 1_000 });
  const first = burst(3, request);
  await world.pass(10);
  const [fourth, events] = [burst(1, request), burst(3, () => bus.publish(Events, order()))];
  await world.pass(1_000);
  const later = burst(3, request);
  await world.pass(10);
  expect({ first, fourth, events, later }).toEqual({
    first: ['TIMED_OUT', 'TIMED_OUT', 'TIMED_OUT'],
    fourth: ['OVERLOADED'],
    events: ['done', 'done', 'done'],
    later: ['pending', 'pending', 'pending'],
  });
});

it('lets a stream use its whole credit, although that exceeds the limit of sends', async () => {
  const { bus } = await stallable({ limits: { maxPendingSendBytes: 3_000 } });
  await bus
    .respondStream(Rows, async function* (count) {
      for (let row = 0; row < count; row++) yield order().note;
    })
    .ready();
  let rows = 0;
  const outcomes = burst(1, async () => {
    for await (const _ of bus.requestStream(Rows, 40)) rows += 1;
  });
  await world.pass(1_000);
  expect({ outcomes, rows }).toEqual({ outcomes: ['done'], rows: 40 });
});

it.each(['streams', 'uploads'])('paces %s whose credit exceeds the limit of frames', async (kind) => {
  const Import = call.upload('import', { request: text(), part: text(), reply: json<number>() });
  const memory = new MemoryEngine({ store: world.store, clock: world.clock });
  const delay = () => new Promise<void>((resolve) => world.clock.after(20, resolve));
  const engine = wrapEngine(memory, { publish: (...given) => delay().then(() => memory.publish(...given)) });
  const bus = world.bus('shop', { engine, limits: { maxPendingSendBytes: 16_777_216 } });
  const rows: string[] = Array(32).fill('x'.repeat(1_000_000));
  const count = async (items: AsyncIterable<string>) => {
    let total = 0;
    for await (const _ of items) total += 1;
    return total;
  };
  bus.respondStream(Rows, () => rows);
  bus.respondUpload(Import, (_, { parts }) => count(parts));
  await bus.start();
  const send = () => (kind === 'streams' ? count(bus.requestStream(Rows, 0)) : bus.upload(Import, '', rows));
  const counts: number[] = [];
  const outcomes = burst(4, async () => counts.push(await send()));
  await world.pass(5_000);
  expect({ outcomes, counts }).toEqual({ outcomes: Array(4).fill('done'), counts: Array(4).fill(32) });
});

describe.each([false, true])('with validateOnSend: %p', (validateOnSend) => {
  it.each([...Object.keys(SENDS), 'request'])('a pending %s does not keep its object alive', async (kind) => {
    setFlagsFromString('--expose-gc');
    const { bus, stall } = await stallable({ validateOnSend });
    await bus.respond(Price, () => new Promise<number>(() => {})).ready();
    const send = SENDS[kind] ?? ((_: Bus, each: Order) => bus.request(Price, each));
    await SENDS[kind]?.(bus, order());
    stall();
    const objects: WeakRef<Order>[] = [];
    const outcomes = burst(20, () => send(bus, objects[objects.push(new WeakRef(order())) - 1]!.deref()!));
    await world.pass(10);
    (runInNewContext('gc') as () => void)();
    expect(new Set(outcomes)).toEqual(new Set(['pending']));
    // The runtime may still refer to the most recent one.
    expect(objects.filter((each) => each.deref() !== undefined).length).toBeLessThan(3);
  });
});
