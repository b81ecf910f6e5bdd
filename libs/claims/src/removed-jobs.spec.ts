import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type Bus, Reject, queue, text } from '@trunkline/bus';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { BusWorld, until } from '@trunkline/test-support';
import { type StoredClaims, claimCheck } from './claim-check.js';
import type { PayloadStore } from './payload-store.js';

const Print = queue('print', text(), { tracked: true, result: text() });

let objects: Map<string, Uint8Array>;
let world: BusWorld;
let claims: StoredClaims;
let bus: Bus;

const store: PayloadStore = {
  put: async (key, payload) => void objects.set(key, payload),
  get: async (key, maxBytes) => objects.get(key)?.slice(0, maxBytes),
  delete: async (key) => void objects.delete(key),
  list: async (limit, after = '') =>
    [...objects.keys()]
      .filter((key) => key > after)
      .toSorted()
      .slice(0, limit),
};
const contents = (): string[] => [...objects.values()].map((bytes) => fromUtf8(bytes));

beforeEach(async () => {
  [objects, world] = [new Map(), new BusWorld({ jobStore: true })];
  claims = claimCheck({ store, clock: world.clock, thresholdBytes: 0 });
  bus = world.bus('shop', { claims });
  await bus.start();
});
afterEach(() => world.close());

it('replaces the payload and the result of a removed job with tombstones', async () => {
  bus.work(Print, (page) => `printed ${page}`);
  const job = bus.job(Print, (await bus.enqueue(Print, 'diagnosis')).id);
  await job.result();
  expect(contents()).toEqual(['diagnosis', 'printed diagnosis']);
  await job.remove();
  expect(contents()).toEqual(['removed', 'removed']);
});

it('removes only a payload of the given queue, and only once', async () => {
  const tickets = [];
  for (const queue of [undefined, 'other', 'print']) tickets.push(await claims.put(utf8(`of ${queue}`), { queue }));
  const removed = [];
  for (const ticket of [...tickets, tickets[2]!, { ...tickets[2]!, key: '../secret' }])
    removed.push(await claims.removeUnused(ticket, { queue: 'print' }));
  expect(removed).toEqual([false, false, true, false, false]);
  expect(contents()).toEqual(['of undefined', 'of other', 'removed']);
});

it('keeps the payload of a failed job whose dead letter stays open', async () => {
  bus.work(Print, () => Promise.reject(new Reject('no paper')));
  await bus.enqueue(Print, 'diagnosis');
  await until('it has failed', async () => (await bus.jobs(Print).counts()).failed === 1);
  expect(await bus.jobs(Print).clean({ state: 'failed' })).toBe(1);
  expect(contents()).toEqual(['diagnosis']);
});

it("erases a tenant's results that no job names, and those of no other tenant or queue", async () => {
  const options = { tracked: true, result: text(), keepFinishedCount: 1 } as const;
  const [scan, copy] = [queue('scan', text(), options), queue('copy', text(), options)];
  for (const each of [scan, copy]) bus.work(each, (page) => `result of ${page}`);
  for (const [each, tenant, id] of [
    [scan, 'ada', 'dropped'],
    [scan, 'ada', 'reused'],
    [scan, 'adam', 'reused'],
    [scan, 'adam', 'last'],
    [copy, 'ada', 'other queue'],
  ] as const) {
    await bus.enqueue(each, `${tenant}: ${id}`, { id, tenant });
    await bus.job(each, id).result();
  }
  expect(await bus.tenant(scan, 'ada').erase()).toMatchObject({ jobs: 0, claims: 4 });
  expect(contents().filter((content) => content.startsWith('result'))).toEqual([
    'result of adam: reused',
    'result of adam: last',
    'result of ada: other queue',
  ]);
});

it("finds a tenant's stored results behind many other payloads, also in the temporary file of a crash", async () => {
  for (let at = 0; at < 25_000; at++) objects.set(`1000000000000-${String(at).padStart(22, '0')}`, utf8('event'));
  // Later releases must find the results that this one has stored, so the keys are literal.
  objects.set('2000000000000-D4Tuekd4yJ9aaaaaaaaaaa', utf8('result'));
  objects.set('2000000000000-D4Tuekd4yJ9bbbbbbbbbbb.ccc.new', utf8('half a result'));
  expect(await claims.removeResults({ queue: 'print', tenant: 'ada' })).toBe(1);
  expect(contents().filter((content) => content !== 'event')).toEqual(['removed']);
});

it('leaves no job without its result if another erasure ends during the listing', async () => {
  const [isListing, mayList] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const list: PayloadStore['list'] = async (...range) => {
    isListing.resolve();
    await mayList.promise;
    return await store.list(...range);
  };
  const admin = world.bus('admin', { claims: claimCheck({ store: { ...store, list }, clock: world.clock }) });
  await Promise.all([admin.start(), bus.work(Print, (page) => `printed ${page}`).ready()]);
  const slowErasure = admin.tenant(Print, 'ada').erase();
  await isListing.promise;
  await bus.tenant(Print, 'ada').erase();
  const job = bus.job(Print, (await bus.enqueue(Print, 'welcome', { tenant: 'ada' })).id);
  await job.result();
  mayList.resolve();
  await slowErasure;
  expect({ status: await job.status(), contents: contents() }).toEqual({
    status: undefined,
    contents: ['removed', 'removed'],
  });
});

it("erases a tenant whose bucket has an object for the prefix itself, as S3's console creates for a folder", async () => {
  objects.set('2000000000000-D4Tuekd4yJ9aaaaaaaaaaa', utf8('result'));
  const list: PayloadStore['list'] = async (limit, after) =>
    after === undefined ? ['', ...(await store.list(limit - 1))] : await store.list(limit, after);
  const admin = world.bus('admin', { claims: claimCheck({ store: { ...store, list }, clock: world.clock }) });
  await admin.start();
  expect(await admin.tenant(Print, 'ada').erase()).toMatchObject({ claims: 1 });
});

it("removes a tenant's many results with a bounded number of concurrent requests", async () => {
  const [resultOf, reads] = [
    { queue: 'print', tenant: 'ada' },
    { running: 0, most: 0 },
  ];
  for (let at = 0; at < 200; at++) await claims.put(utf8('result'), { resultOf });
  const get: PayloadStore['get'] = (...read) => {
    reads.most = Math.max(reads.most, ++reads.running);
    return store.get(...read).finally(() => (reads.running -= 1));
  };
  const count = await claimCheck({ store: { ...store, get } }).removeResults(resultOf);
  expect({ count, mostReads: reads.most }).toEqual({ count: 200, mostReads: 64 });
});
