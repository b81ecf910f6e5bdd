import { getEventListeners } from 'node:events';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { type Bus, Reject, bytes, json, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { startBus } from '../test/console-client.js';
import type { ConsoleContext } from './core/context.js';
import type { DeadLetterScan } from './dead-letters/api-types.js';
import { DeadLetterReader, type ScanBudget } from './dead-letters/reader.js';
import { Inventory } from './inventory/inventory.js';
import { QueueRates } from './inventory/queue-rates.js';
import { PayloadDecoder } from './payloads/decoder.js';
import { JobInspectors } from './queues/job-inspectors.js';

let bus: Bus;
let context: ConsoleContext;
let closing: AbortController;

beforeEach(async () => {
  const engine = memory({ jobStore: false });
  bus = await startBus(engine, { service: 'shop', announcements: false });
  closing = new AbortController();
  const { signal } = closing;
  context = { bus, engine, kafka: undefined, sharedTopicPrefix: '', clock: nodeClock, logger: silentLogger, signal };
});

afterEach(async () => {
  closing.abort();
  await bus.close();
});

const tracked = (name: string) => queue(name, json<number>(), { tracked: true, partitions: 1 });

it('rejects a queue with too many jobs, and releases other queues to stay within the limit', async () => {
  for (const [name, count] of [
    ['a', 2],
    ['b', 2],
    ['large', 4],
  ] as const)
    for (let job = 0; job < count; job++) await bus.enqueue(tracked(name), job);
  const inspectors = new JobInspectors(context, 3);
  await expect(inspectors.of('large')).rejects.toMatchObject({ status: 422 });
  const first = await inspectors.of('a');
  expect(await inspectors.of('a')).toBe(first);
  expect((await inspectors.of('b')).size).toBe(2);
  expect(await inspectors.of('a')).not.toBe(first);
});

it('pages through jobs from the newest to the oldest, also if they share a time', async () => {
  const Jobs = tracked('jobs');
  const enqueueAll = (ids: string) => Promise.all(ids.split('').map((id) => bus.enqueue(Jobs, 0, { id })));
  await enqueueAll('abcde');
  const enqueuedMs = Date.now();
  await until('the clock advances', () => Date.now() > enqueuedMs);
  await enqueueAll('zyx');
  const inspector = await new JobInspectors(context).of('jobs');
  const pages: string[] = [];
  let cursor: string | undefined;
  do {
    const page = inspector.list({ limit: 2, cursor });
    pages.push(page.jobs.map(({ id }) => id).join(''));
    ({ cursor } = page);
  } while (cursor !== undefined);
  expect(pages).toEqual(['xy', 'za', 'bc', 'de']);
  expect(() => inspector.list({ cursor: 'nonsense' })).toThrow('cursor must be');
});

it('reads the messages of many jobs at once without a warning about leaked listeners', async () => {
  const ids = Array.from({ length: 20 }, (_, index) => `job ${index}`);
  for (const id of ids) await bus.enqueue(tracked('jobs'), 0, { id, delayMs: 3_600_000 });
  const inspector = await new JobInspectors(context).of('jobs');
  let listenersMax = 0;
  const listen = context.signal.addEventListener.bind(context.signal);
  jest.spyOn(context.signal, 'addEventListener').mockImplementation((...args: Parameters<typeof listen>) => {
    listen(...args);
    listenersMax = Math.max(listenersMax, getEventListeners(context.signal, 'abort').length);
  });
  const messages = await Promise.all(ids.map((id) => inspector.storedMessage(id)));
  expect(messages.map((message) => message?.channel)).toEqual(ids.map(() => 'jobs'));
  expect(listenersMax).toBeLessThanOrEqual(10); // Node's default limit of listeners.
});

it('agrees with the workers on the jobs after a snapshot has replaced the state log', async () => {
  const Jobs = queue('jobs', bytes(), { tracked: true });
  await bus.enqueue(Jobs, new Uint8Array(1), { id: 'delayed', delayMs: 3_600_000 });
  const following = new JobInspectors(context);
  await following.of('jobs');
  bus.work(Jobs, () => {});
  await bus.job(Jobs, (await bus.enqueue(Jobs, new Uint8Array(1))).id).result();
  // The state log keeps the messages of delayed jobs, so these make a snapshot due.
  for (const id of ['large 1', 'large 2']) await bus.enqueue(Jobs, new Uint8Array(900_000), { id, delayMs: 3_600_000 });
  await until(
    'a snapshot is stored',
    async () => (await context.engine.capabilities.admin.offsetRanges('jobs.tl-snapshots', {}))[0]!.end > 0,
  );
  await bus.enqueue(Jobs, new Uint8Array(1), { id: 'after', delayMs: 3_600_000 });
  // The attempt limit comes from the contract, which an inspector does not have.
  const jobs = (await bus.jobs(Jobs).list()).jobs
    .map(({ maxAttempts: _maxAttempts, ...job }) => job)
    .toSorted((a, b) => b.times.enqueuedAtMs - a.times.enqueuedAtMs);
  expect(jobs).toHaveLength(5);
  expect((await following.of('jobs')).list().jobs).toEqual(jobs);
  const loaded = await new JobInspectors(context).of('jobs');
  expect(loaded.list().jobs).toEqual(jobs);
  expect(await loaded.storedMessage('delayed')).toMatchObject({ channel: 'jobs' });
}, 60_000);

it('scans within its budget, says where the rest is, and stops when it is cancelled', async () => {
  const Events = topic('events', json<number>(), { partitions: 1 });
  const handler = bus.subscribe(Events, () => Promise.reject(new Reject('no')), { from: 'earliest' });
  for (let event = 0; event < 5; event++) await bus.publish(Events, event);
  await until('all events have failed', () => handler.health().deadLettered === 5);
  const decoder = new PayloadDecoder({ contract: () => undefined, contracts: () => new Map() });
  const scan = async (budget: ScanBudget, fromOffset?: number, signal = context.signal) => {
    const request = { group: 'events.shop', fromOffset, untilOffset: undefined, error: undefined, q: undefined };
    const reader = new DeadLetterReader(new Inventory(context), decoder, context, budget);
    let last: DeadLetterScan | undefined;
    for await (last of reader.scan({ ...request, includesResolved: false }, signal));
    return last;
  };
  const two = { letters: 2, bytes: Infinity };
  expect(await scan(two)).toMatchObject({ open: 2, olderOffset: 1, selection: { fromOffset: 3, untilOffset: 5 } });
  expect(await scan(two, 1)).toMatchObject({ open: 2, olderOffset: 0, newerOffset: 3 });
  // Each payload has one byte, but the headers count too.
  expect(await scan({ letters: 9, bytes: 20 })).toMatchObject({
    open: 1,
    newerOffset: 1,
    selection: { untilOffset: 1 },
  });
  expect(await scan(two, 0, AbortSignal.abort())).toMatchObject({ isDone: false, open: 0 });
});

it('estimates the time to drain from the net rate, and only while the backlog shrinks', () => {
  const rates = new QueueRates();
  expect(rates.record('mail', { atMs: 0, added: 100, unfinished: 100 })).toEqual({});
  expect(rates.record('mail', { atMs: 10_000, added: 130, unfinished: 80 })).toEqual({
    addedPerSecond: 3,
    finishedPerSecond: 5,
    drainMs: 40_000,
  });
  expect(rates.record('mail', { atMs: 20_000, added: 300, unfinished: 200 })).toEqual({
    addedPerSecond: 10,
    finishedPerSecond: 5,
  });
});
