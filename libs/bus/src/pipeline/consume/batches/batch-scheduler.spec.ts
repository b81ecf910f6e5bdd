import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { silentLogger, sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';
import { SlowTenant } from '../../../core/errors/error.js';
import type { Interceptor } from '../../../core/interceptor.js';
import type { Message } from '../../../core/messages/message.js';
import { fixed } from '../../../core/options/retry.js';

const Rows = queue('rows', json<number>(), { partitions: 1 });
const Clicks = topic('clicks', json<number>(), { partitions: 1 });
const SMALL = { batch: { size: 10, waitMs: 50 }, order: 'none' } as const;

let world: BusWorld;
let warnings: string[];
/** The start of each batch, in milliseconds after that of the test, and its payloads. */
let batches: [number, number[]][];
let startMs: number;

beforeEach(() => {
  [world, warnings, batches] = [new BusWorld(), [], []];
  startMs = world.clock.nowMs();
});
afterEach(() => Promise.all([world.close(), world.pass(15_000)]));

function createBus(options = {}) {
  const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) };
  return world.bus('shop', { logger, ...options });
}

/** A handler that takes `durationMs`. Its first batch then fails with `error`, if that is given. */
function writer(durationMs: number, error?: Error) {
  return async (rows: number[]): Promise<void> => {
    const isFirst = batches.push([world.clock.nowMs() - startMs, rows]) === 1;
    await sleep(world.clock, durationMs);
    if (isFirst && error !== undefined) throw error;
  };
}

/** Sends the numbers from 0, one in each `intervalMs`. */
async function trickle(count: number, intervalMs: number, send: (row: number) => Promise<unknown>): Promise<void> {
  for (let row = 0; row < count; row++) {
    await send(row);
    await world.pass(intervalMs);
  }
}

const sizes = () => batches.map(([, rows]) => rows.length);
const starts = () => batches.flatMap(([atMs, rows]) => rows.map(() => atMs));
/** The most messages that started within `windowMs`. */
const peakOf = (windowMs: number) =>
  Math.max(...starts().map((from) => starts().filter((at) => at >= from && at < from + windowMs).length));

it('fills the batches of a backlog after a small one', async () => {
  const bus = createBus();
  // Each message arrives late, as from a remote store.
  const delayed: Interceptor = (next) => async (exchange) => {
    await sleep(world.clock, 5);
    return await next(exchange);
  };
  bus.work(Rows, writer(1_000), { ...SMALL, interceptors: [delayed] });
  await bus.start();
  await trickle(1, 100, (row) => bus.enqueue(Rows, row));
  await trickle(40, 0, (row) => bus.enqueue(Rows, row));
  await world.pass(10_000);
  expect(sizes()).toEqual([1, 10, 10, 10, 10]);
});

it('does not wait a whole waitMs again after a busy period if the server is a few round trips away', async () => {
  const bus = createBus();
  const distant: Interceptor = (next) => async (exchange) => {
    await sleep(world.clock, 100);
    return await next(exchange);
  };
  bus.work(Rows, writer(2_000), { batch: { size: 10, waitMs: 1_500 }, interceptors: [distant] });
  await bus.start();
  await trickle(2, 2_000, (row) => bus.enqueue(Rows, row));
  await world.pass(5_000);
  expect(batches.map(([atMs]) => atMs)).toEqual([1_600, 3_750]);
});

it.each(['job', 'event'])('waits a whole waitMs for a lone %s that is sent just after a busy period', async (kind) => {
  const bus = createBus();
  const options = { batch: { size: 3, waitMs: 1_500 }, order: 'none' } as const;
  if (kind === 'job') bus.work(Rows, writer(2_000), options);
  else bus.subscribe(Clicks, writer(2_000), options);
  const send = (row: number) => (kind === 'job' ? bus.enqueue(Rows, row) : bus.publish(Clicks, row));
  await bus.start();
  await trickle(3, 0, send);
  await world.pass(2_100);
  await trickle(2, 500, send);
  await world.pass(5_000);
  expect(batches).toEqual([
    [0, [0, 1, 2]],
    [3_600, [0, 1]],
  ]);
});

it('counts neither timeoutMs nor the time of a hung run while a batch fills', async () => {
  const bus = createBus();
  const limited = bus.work(Rows, writer(50_000), { ...SMALL, timeoutMs: 55_000 });
  const unlimited = bus.subscribe(Clicks, writer(50_000), SMALL);
  await bus.start();
  await trickle(2, 100, (row) => Promise.all([bus.enqueue(Rows, row), bus.publish(Clicks, row)]));
  await world.pass(101_000);
  expect(batches.map(([atMs]) => atMs)).toEqual([50, 50, 50_100, 50_100]);
  expect({ limited: limited.health().handled, unlimited: unlimited.health().handled, warnings }).toEqual({
    limited: 2,
    unlimited: 2,
    warnings: [],
  });
});

it('shares the concurrency among the kinds of a topic', async () => {
  const bus = createBus();
  const kinds = ['left', 'right'].map((name) => Clicks.eventKind(name, json<number>()));
  for (const kind of kinds) bus.subscribe(kind, writer(1_000), SMALL);
  await bus.start();
  await trickle(4, 0, (row) => bus.publish(kinds[row % 2]!, row));
  await world.pass(3_000);
  expect(batches).toEqual([
    [50, [0, 2]],
    [1_050, [1, 3]],
  ]);
});

it('does not wait for waitMs at a shutdown', async () => {
  const bus = createBus();
  bus.work(Rows, writer(0), { batch: { size: 10, waitMs: 60_000 } });
  await bus.start();
  await trickle(2, 10, (row) => bus.enqueue(Rows, row));
  await Promise.all([bus.drain(1_000), world.pass(2_000)]);
  expect(batches).toEqual([[20, [0, 1]]]);
});

it('starts no batch at a close that would not wait for it', async () => {
  const [closing, other] = [createBus(), createBus()];
  closing.work(Rows, writer(1_000), SMALL);
  await closing.start();
  await trickle(2, 10, (row) => closing.enqueue(Rows, row));
  await Promise.all([closing.close(), world.pass(100)]);
  other.work(Rows, writer(0), SMALL);
  await other.start();
  await world.pass(2_000);
  expect({ rows: batches.map(([, rows]) => rows), warnings }).toEqual({ rows: [[0, 1]], warnings: [] });
});

it('starts a filling batch at a pause, so that its permits are not lost', async () => {
  const bus = createBus();
  const worker = bus.work(Rows, writer(0), { batch: { size: 10, waitMs: 60_000 } });
  await bus.start();
  await trickle(2, 10, (row) => bus.enqueue(Rows, row));
  worker.pause();
  await world.pass(1_000);
  expect(batches).toEqual([[20, [0, 1]]]);
});

it('gives a message that an interceptor has replaced back to an open breaker, without using an attempt', async () => {
  const bus = createBus();
  const replacing: Interceptor = (next) => (exchange) => {
    const { id, key, signal } = exchange.message;
    return next({ ...exchange, message: { id, key, signal } as Message });
  };
  const worker = bus.work(Rows, writer(1_000, new Error('down')), {
    batch: { size: 2, waitMs: 2_000 },
    concurrency: 2,
    breaker: { failures: 1, backoff: fixed(5_000) },
    retry: { attempts: 1, backoff: fixed(1) },
    interceptors: [replacing],
  });
  await bus.start();
  await trickle(3, 0, (row) => bus.enqueue(Rows, row));
  await world.pass(4_000);
  expect(sizes()).toEqual([2]);
  await world.pass(30_000);
  expect(worker.health()).toMatchObject({ handled: 3, deadLettered: 0 });
});

it('does not hold a message back for the rate of another name', async () => {
  const bus = createBus();
  const rate = { count: 1, perMs: 10_000, by: ({ key }: Message) => key ?? '' };
  bus.work(Rows, (rows) => writer(batches.length === 0 ? 9_000 : 0)(rows), { ...SMALL, rate });
  await bus.start();
  // Row 1 takes its permit only after the slow batch, so row 2 is still waiting for one when row 3 arrives.
  await trickle(3, 100, (row) => bus.enqueue(Rows, row, { key: row === 0 ? 'slow' : 'limited' }));
  await world.pass(11_700);
  await bus.enqueue(Rows, 3, { key: 'other' });
  await world.pass(100);
  expect(batches.map(([, rows]) => rows)).toEqual([[0], [1], [3]]);
});

it('keeps the rate for messages that waited while a slow batch ran', async () => {
  const bus = createBus();
  bus.work(Rows, (rows) => writer(batches.length === 0 ? 4_000 : 0)(rows), {
    ...SMALL,
    rate: { count: 2, perMs: 1_000 },
  });
  await bus.start();
  await trickle(8, 0, (row) => bus.enqueue(Rows, row));
  await world.pass(10_000);
  expect(batches.map(([atMs, rows]) => [atMs, rows.length])).toEqual([50, 4_100, 5_100, 6_100].map((at) => [at, 2]));
});

it('keeps a global rate when the slow batches of several workers end together', async () => {
  const buses = [createBus(), createBus(), createBus()];
  for (const bus of buses) {
    bus.work(Rows, (rows) => writer(Math.max(0, startMs + 12_500 - world.clock.nowMs()))(rows), {
      ...SMALL,
      rate: { count: 2, perMs: 1_000, global: true },
    });
    await bus.start();
  }
  await trickle(40, 0, (row) => buses[0]!.enqueue(Rows, row));
  await world.pass(40_000);
  expect({ peak: peakOf(950), started: starts().length, warnings }).toEqual({ peak: 2, started: 40, warnings: [] });
});

describe.each([false, true])('under a rate with global: %p', (global) => {
  const rate = { count: 10, perMs: 1_000, global };

  it.each([
    [500, 900],
    [1_000, 900],
    [2_000, 2_000],
  ])('a backlog uses all permits with a waitMs of %i and runs of %i ms', async (waitMs, durationMs) => {
    const bus = createBus();
    bus.work(Rows, writer(durationMs), { batch: { size: 100, waitMs }, rate, concurrency: 2 });
    await bus.start();
    await Promise.all(Array.from({ length: 200 }, (_, row) => bus.enqueue(Rows, row)));
    await world.pass(21_000);
    expect(batches.flatMap(([, rows]) => rows)).toHaveLength(200);
  });

  it('a worker keeps up with a sender below the rate, although its runs take most of a window', async () => {
    const bus = createBus();
    bus.work(Rows, writer(800), { batch: { size: 100, waitMs: 800 }, rate, concurrency: 2 });
    await bus.start();
    await trickle(240, 125, (row) => bus.enqueue(Rows, row));
    await world.pass(2_000);
    expect(batches.flatMap(([, rows]) => rows)).toHaveLength(240);
  });

  it('only a batch that had filled beside a slow one starts in excess of it', async () => {
    const bus = createBus();
    const taps = topic('taps', json<number>(), { partitions: 1 });
    const kinds = ['left', 'right'].map((name) => taps.eventKind(name, json<number>()));
    const write = (rows: number[]) => writer(batches.length === 1 ? 5_000 : 0)(rows);
    for (const kind of kinds) bus.subscribe(kind, write, { ...SMALL, batch: { size: 100 }, rate });
    await bus.start();
    await bus.publish(kinds[0]!, 0);
    await world.pass(2_000);
    await trickle(60, 0, (row) => bus.publish(kinds[row % 2]!, row));
    await world.pass(20_000);
    // The batch of the other kind has filled beside the slow one.
    expect({ peak: peakOf(950), started: starts().length }).toEqual({ peak: 15, started: 61 });
  });

  it('each of 6,000 names keeps its window', async () => {
    const bus = createBus();
    const by = ({ key }: Message) => key ?? '';
    bus.work(Rows, writer(0), { batch: { size: 1_000 }, rate: { count: 1, perMs: 3_600_000, global, by } });
    await bus.start();
    await Promise.all(Array.from({ length: 6_000 }, (_, row) => bus.enqueue(Rows, row, { key: `${row}` })));
    await world.pass(1_000);
    await bus.enqueue(Rows, 0, { key: '0' });
    await world.pass(1_000);
    expect(starts()).toHaveLength(6_000);
  });
});

it.each([{}, { by: () => 'name' }])('leaves the backlog to other workers under a global rate with %p', async (by) => {
  const options = { ...SMALL, rate: { count: 1_000, perMs: 1_000, global: true, ...by } };
  const [busy, idle] = [createBus(), createBus()];
  busy.work(Rows, writer(10_000), options);
  await busy.start();
  await trickle(100, 20, (row) => busy.enqueue(Rows, row));
  idle.work(Rows, writer(0), options);
  await idle.start();
  await world.pass(5_000);
  expect(batches.flatMap(([, rows]) => rows).length).toBeGreaterThanOrEqual(100 - SMALL.batch.size);
});

describe.each(['worker', 'subscriber'])('a %s whose backlog waits for a small batch under a global rate', (kind) => {
  async function start() {
    const bus = createBus();
    const options = { ...SMALL, rate: { count: 1_000, perMs: 1_000, global: true } };
    const write = (rows: number[]) => writer(batches.length === 0 ? 8_000 : 0)(rows);
    const handler = kind === 'worker' ? bus.work(Rows, write, options) : bus.subscribe(Clicks, write, options);
    await bus.start();
    await trickle(30, 100, (row) => (kind === 'worker' ? bus.enqueue(Rows, row) : bus.publish(Clicks, row)));
    return handler;
  }

  it('reports the stall', async () => {
    const handler = await start();
    await world.pass(4_000);
    expect(handler.health().stalledMs).toBeGreaterThan(4_000);
  });

  it('starts nothing during a pause, and everything after it', async () => {
    const handler = await start();
    handler.pause();
    await world.pass(10_000);
    expect(sizes()).toEqual([1]);
    handler.resume();
    await world.pass(5_000);
    expect(batches.flatMap(([, rows]) => rows)).toHaveLength(30);
    expect({ retried: handler.health().retried, warnings }).toEqual({ retried: 0, warnings: [] });
  });
});

it('lets a batch have the permits of all the windows in its waitMs', async () => {
  const bus = createBus();
  bus.work(Rows, writer(0), { batch: { size: 10, waitMs: 2_500 }, rate: { count: 2, perMs: 1_000 } });
  await bus.start();
  await trickle(6, 0, (row) => bus.enqueue(Rows, row));
  await world.pass(10_000);
  expect(sizes()).toEqual([6]);
});

it('holds the next batch back while the breaker is open, and runs its probe', async () => {
  const bus = createBus();
  const breaker = { failures: 1, backoff: fixed(5_000) };
  const worker = bus.work(Rows, writer(1_000, new Error('down')), { ...SMALL, breaker });
  await bus.start();
  await trickle(3, 100, (row) => bus.enqueue(Rows, row));
  await world.pass(3_000);
  expect(sizes()).toEqual([1]);
  await world.pass(30_000);
  expect(worker.health()).toMatchObject({ handled: 3, breaker: 'closed' });
});

it('gives back a filling batch when the breaker opens, so that the probe runs alone', async () => {
  const bus = createBus();
  const options = {
    batch: { size: 2, waitMs: 4_000 },
    concurrency: 2,
    breaker: { failures: 1, backoff: fixed(1_000) },
  };
  const worker = bus.work(Rows, writer(1_000, new Error('down')), options);
  await bus.start();
  await trickle(3, 0, (row) => bus.enqueue(Rows, row));
  await world.pass(1_500);
  expect(worker.health()).toMatchObject({ breaker: 'open', inFlight: 0 });
  await world.pass(5_000);
  expect(sizes()).toEqual([2, 1]);
});

it('does not start the batch of another kind after the failure that opens the breaker', async () => {
  const bus = createBus();
  const taps = topic('taps', json<number>(), { partitions: 1 });
  const kinds = ['left', 'right'].map((name) => taps.eventKind(name, json<number>()));
  // Each interceptor delays the failure on its way to the breaker.
  const passing: Interceptor = (next) => async (exchange) => await next(exchange);
  const options = { ...SMALL, breaker: { failures: 1, backoff: fixed(5_000) }, interceptors: [passing, passing] };
  for (const kind of kinds) bus.subscribe(kind, writer(1_000, new Error('down')), options);
  await bus.start();
  await trickle(2, 0, (row) => bus.publish(kinds[row]!, row));
  await world.pass(3_000);
  expect(batches).toEqual([[50, [0]]]);
});

it('gives back the filling jobs of a tenant that another batch has slowed', async () => {
  const bus = createBus();
  bus.work(Rows, writer(1_000, new SlowTenant(10_000)), { batch: { size: 2, waitMs: 2_000 }, concurrency: 2 });
  await bus.start();
  await trickle(3, 0, (row) => bus.enqueue(Rows, row, { tenant: 'acme' }));
  await world.pass(5_000);
  expect(sizes()).toEqual([2]);
  await world.pass(20_000);
  expect(batches.slice(1).flatMap(([, rows]) => rows)).toHaveLength(3);
});

it('gives back the jobs of a tenant that the previous batch has slowed', async () => {
  const bus = createBus();
  bus.work(Rows, writer(1_000, new SlowTenant(10_000)), SMALL);
  await bus.start();
  await trickle(3, 100, (row) => bus.enqueue(Rows, row, { tenant: row < 2 ? 'acme' : 'globex' }));
  await world.pass(20_000);
  expect(batches.map(([, rows]) => rows.toSorted((a, b) => a - b))).toEqual([[0], [2], [0, 1]]);
});

it('lets a partition move although the batch of another kind waits for one that has timed out', async () => {
  const Views = topic('views', json<number>(), { partitions: 2 });
  const [stuck, other] = [createBus(), createBus()];
  const kinds = ['left', 'right'].map((name) => Views.eventKind(name, json<number>()));
  const options = { batch: { size: 20 }, order: 'none', timeoutMs: 1_000 } as const;
  for (const kind of kinds) stuck.subscribe(kind, () => new Promise<void>(() => {}), options);
  await stuck.start();
  await trickle(12, 0, (row) => stuck.publish(kinds[row === 0 ? 0 : 1]!, row, { key: `${row}` }));
  await world.pass(1_200);
  for (const kind of kinds) other.subscribe(kind, writer(0), SMALL);
  await Promise.all([other.start(), world.pass(30_000)]);
  expect(batches.length).toBeGreaterThan(0);
});
