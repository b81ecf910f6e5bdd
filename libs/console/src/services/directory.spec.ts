import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { Announcement } from '@trunkline/bus/engine';
import { memory } from '@trunkline/engine-memory';
import { nodeClock } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { announce, announcedHandler, announcement, outcomes } from '../../test/announcements.js';
import { ServiceDirectory, totalRate } from './directory.js';

const HOUR_MS = 3_600_000;
const ORDERS = { name: 'orders', kind: 'topic', payload: { contentType: 'application/json' }, settings: {} } as const;

let nowMs: number;
let engine: ReturnType<typeof memory>;
let closed: AbortController;
let directory: ServiceDirectory;

beforeEach(async () => {
  nowMs = Math.floor(Date.now() / 5_000) * 5_000;
  const clock = {
    nowMs: () => nowMs,
    monotonicMs: () => nodeClock.monotonicMs(),
    after: nodeClock.after.bind(nodeClock),
  };
  engine = memory({ clock });
  await engine.start();
  closed = new AbortController();
  directory = new ServiceDirectory({ engine, clock, sharedTopicPrefix: '', signal: closed.signal });
});
afterEach(async () => {
  closed.abort();
  await engine.close();
});

const services = () => directory.processes().map((each) => each.announcement.service);
const sending = (count: number, failed = {}): Partial<Announcement> => ({
  sends: [{ kind: 'publish', contract: 'orders', outcomes: outcomes(count, failed) }],
});

const readerOfMany = () => announcedHandler('orders', { contracts: Array.from({ length: 2_000 }, (_, at) => `${at}`) });

async function follow() {
  await announce(engine);
  await until('the directory follows', () => directory.ready().then(() => directory.status().state === 'following'));
}

/** Announces, and waits until the directory has read it. */
async function receive(service: string, changes: Partial<Announcement> = {}) {
  const pid = Math.random();
  await announce(engine, announcement(service, { sentAtMs: nowMs, ...changes, pid }));
  const all = () => [...directory.processes(), ...directory.departed()];
  await until('it is read', () => all().some((each) => each.announcement.pid === pid));
}

it('does not create the topic, and follows it once it exists', async () => {
  await directory.ready();
  expect(directory.status()).toMatchObject({ state: 'absent', reason: expect.stringContaining('does not exist') });
  expect(await engine.capabilities.listChannels()).toEqual([]);
  await receive('shop');
  await receive('billing');
  expect(services()).toEqual(['shop', 'billing']);
});

it('computes rates from stored announcements, and keeps contracts that are not repeated', async () => {
  await announce(
    engine,
    announcement('shop', { sentAtMs: nowMs - 10_000, contracts: [ORDERS], ...sending(1_000) }),
    announcement('shop', { sentAtMs: nowMs, ...sending(1_080, { TIMED_OUT: 20 }) }),
    announcement('shop', { instance: 'second', sentAtMs: nowMs - 5_000, ...sending(7) }),
    announcement('shop', { instance: 'second', sentAtMs: nowMs, ...sending(12) }),
    announcement('crashed', { sentAtMs: nowMs - 60_000 }),
  );
  await follow();
  expect(services()).toEqual(['shop', 'shop']);
  expect(directory.contract('orders')).toEqual(ORDERS);
  expect(totalRate(directory.sends('orders'))).toEqual({ perSecond: 11, failedPerSecond: 2 });
  const series = [directory.sends()[0]!.series];
  expect([10_000, 5_000].map((ageMs) => directory.history.step(series, nowMs - ageMs).total)).toEqual([50, 55]);
  expect(directory.history.since(series, 0).quantileMs(0.5)).toBe(55);
});

it.each([-HOUR_MS, HOUR_MS])('is not misled by a clock that is off by %d ms', async (skewMs) => {
  await follow();
  await receive('shop', { sentAtMs: nowMs + skewMs, ...sending(100) });
  nowMs += 5_000;
  await receive('shop', { sentAtMs: nowMs + skewMs, ...sending(150) });
  const [send] = directory.sends();
  expect(send?.rate?.perSecond).toBe(10);
  expect(directory.history.step([send!.series], nowMs - 5_000).total).toBe(50);
  nowMs += 15_001;
  expect(services()).toEqual([]);
});

it('reports no negative rate when counters restart or a clock jumps back', async () => {
  await follow();
  await receive('shop', sending(1_000));
  nowMs += 5_000;
  await receive('shop', sending(10));
  expect(directory.sends()[0]?.rate?.perSecond).toBe(2);
  nowMs += 5_000;
  await receive('shop', { sentAtMs: nowMs - HOUR_MS, ...sending(20) });
  expect(directory.sends()[0]?.rate?.perSecond).toBe(2);
});

it('remembers a closed process with its handlers and contracts for an hour', async () => {
  await follow();
  await receive('shop', { contracts: [ORDERS], handlers: [announcedHandler('orders')] });
  await receive('shop', { status: 'closed' });
  expect(directory.handlers()).toEqual([]);
  expect(directory.departed()[0]?.announcement.handlers).toHaveLength(1);
  expect(directory.contract('orders')).toEqual(ORDERS);
  nowMs += HOUR_MS;
  expect([directory.departed(), directory.contract('orders')]).toEqual([[], undefined]);
});

it('remembers the handlers that a closed process had before it began to drain', async () => {
  await follow();
  await receive('shop', { handlers: [announcedHandler('orders'), announcedHandler('refunds')] });
  await receive('shop', { status: 'down', handlers: [announcedHandler('refunds')] });
  await receive('shop', { status: 'closed' });
  expect(directory.departed()[0]?.announcement.handlers.map(({ channel }) => channel)).toEqual(['orders', 'refunds']);
});

const withOutcomes = (changes: object) => ({
  sends: [{ kind: 'publish', contract: 'orders', outcomes: { ...outcomes(1), ...changes } }],
});
const deepSchema = JSON.parse(`${'{"a":'.repeat(100)}1${'}'.repeat(100)}`);

it.each([
  ['JSON', '{"version":'],
  ['the announcement must be an object', 'null'],
  ['version must be 1', { version: 2 }],
  ['service must be a string', { service: { toString: 1 } }],
  ['sentAtMs must be a non-negative number', { sentAtMs: 1e300 }],
  ['handlers must be a list', { handlers: {} }],
  ['state must be one of', { handlers: [{ ...announcedHandler('orders'), state: 'constructor' }] }],
  ['succeeded must be a non-negative number', withOutcomes({ succeeded: -1 })],
  ['counts must be one longer', withOutcomes({ counts: [1] })],
  ['boundsMs must be increasing', withOutcomes({ boundsMs: [100, 10] })],
  ['boundsMs must be increasing', withOutcomes({ longer: { boundsMs: [50], counts: [0, 0] } })],
  ['counts must be one longer', withOutcomes({ longer: { boundsMs: [500], counts: [] } })],
  ['levels deep', { contracts: [{ ...ORDERS, payload: { contentType: '', jsonSchema: deepSchema } }] }],
  ['at most 10000 contracts', { handlers: Array.from({ length: 6 }, () => readerOfMany()) }],
])('ignores an invalid announcement and says why: %s', async (reason, value) => {
  const invalid = typeof value === 'string' ? value : { ...announcement('bad'), ...value };
  await announce(engine, invalid, announcement('good', { sentAtMs: nowMs }));
  await follow();
  expect(services()).toEqual(['good']);
  expect(directory.ignoredReason).toContain(reason);
});

it('keeps a bounded number of processes, and says so', async () => {
  await announce(engine, ...Array.from({ length: 2_001 }, (_, at) => announcement(`s${at}`, { sentAtMs: nowMs })));
  await follow();
  expect(services()).toHaveLength(2_000);
  expect(services()[0]).toBe('s1');
  expect(directory.ignoredReason).toContain('more processes');
});

it('counts the contracts that handlers read against its memory limit', async () => {
  const handlers = Array.from({ length: 5 }, readerOfMany);
  await announce(
    engine,
    ...Array.from({ length: 20 }, (_, at) => announcement(`s${at}`, { sentAtMs: nowMs, handlers })),
  );
  await follow();
  expect(services().length).toBeLessThan(20);
  expect(directory.ignoredReason).toContain('more processes');
});
