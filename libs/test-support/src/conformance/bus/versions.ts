import { describe, expect, it } from '@jest/globals';
import {
  type Bus,
  type Codec,
  type PastMessage,
  type Queue,
  type Topic,
  Reject,
  bytes,
  cron,
  fixed,
  json,
  queue,
  text,
  topic,
  topicPattern,
  versioned,
} from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast, bytesOf, message } from '../kit.js';
import { TRACKED, reaches } from './job-repairs.js';
import { started } from './tracked-jobs.js';

interface Calls {
  readonly calls: number;
}
interface Units {
  readonly units: number;
}

const V1 = json<Calls>();
const V2 = versioned(V1).next(json<Units>(), ({ calls }) => {
  if (calls < 0) throw new RangeError('calls must not be negative');
  return { units: calls };
});
const ONCE = { retry: { attempts: 1, backoff: fixed(1) } } as const;
const EARLIEST = { ...ONCE, from: 'earliest' } as const;
const ONE_PARTITION = { partitions: 1 } as const;
const UNKNOWN = 'a message has version 2, but the contract in this process ends at version 1';

type OneWay<T> = Topic<T> | Queue<T>;

const PATTERNS = {
  subscriber: <T>(name: string, codec: Codec<T>): OneWay<T> => topic(name, codec, ONE_PARTITION),
  'subscriber of a kind': <T>(name: string, codec: Codec<T>): OneWay<T> =>
    topic(name, json(), ONE_PARTITION).eventKind('used', codec),
  worker: <T>(name: string, codec: Codec<T>): OneWay<T> => queue(name, codec, ONE_PARTITION),
  'worker of tracked jobs': <T>(name: string, codec: Codec<T>): OneWay<T> => queue(name, codec, TRACKED),
};

function send<T>(bus: Bus, contract: OneWay<T>, payload: T, key = 'acme'): Promise<unknown> {
  return contract.kind === 'topic' ? bus.publish(contract, payload, { key }) : bus.enqueue(contract, payload, { key });
}

function handle<T>(bus: Bus, contract: OneWay<T>, isBatched: boolean, seen: T[]): void {
  const batch = { size: 10, waitMs: 10 };
  const [one, many] = [(payload: T) => void seen.push(payload), (payloads: T[]) => void seen.push(...payloads)];
  if (contract.kind === 'topic' && isBatched) bus.subscribe(contract, many, { ...EARLIEST, batch });
  else if (contract.kind === 'topic') bus.subscribe(contract, one, EARLIEST);
  else if (isBatched) bus.work(contract, many, { ...ONCE, batch });
  else bus.work(contract, one, ONCE);
}

async function namesTheVersion(bus: Bus): Promise<void> {
  const isNamed = (): boolean => bus.health().lanes.some(({ reason }) => reason?.includes(UNKNOWN));
  await until('health names the version', isNamed, WAIT_MS);
  expect(bus.health().status).toBe('down');
}

async function payloadsOf<T>(history: AsyncIterable<PastMessage<T>>): Promise<T[]> {
  const payloads: T[] = [];
  for await (const { payload } of history) payloads.push(payload);
  return payloads;
}

const units = (...counts: number[]): Units[] => counts.map((count) => ({ units: count }));

export function describeVersions(kit: Kit): void {
  describe('versions', () => {
    describeDeploys(kit);
    describeReaders(kit);
    describeTables(kit);
    describeFailures(kit);
  });
}

function describeDeploys(kit: Kit): void {
  describe.each(Object.entries(PATTERNS))('of a %s', (_, define) => {
    it.each([
      ['messages', false],
      ['batches', true],
    ])('make %s wait in key order for a process that knows them, and use no attempt', async (_, isBatched) => {
      const name = kit.name('usage');
      const [before, after] = [define(name, V1), define(name, V2)];
      const [api, old, next] = [await started(kit, 'api'), kit.bus('billing'), kit.bus('billing')];
      await send(api, before, { calls: 1 });
      await send(api, after, { units: 2 });
      await send(api, before, { calls: 3 });
      await send(api, after, { units: 4 });
      await send(api, before, { calls: 5 }, 'other');
      const [seenByOld, seenByNext]: [Calls[], Units[]] = [[], []];
      handle(old, before, isBatched, seenByOld);
      await old.start();
      await namesTheVersion(old);
      await until('a retry', () => old.health().lanes[0]!.retried > 1 && seenByOld.length >= 2, WAIT_MS);
      await old.close();
      expect(seenByOld).toEqual([{ calls: 1 }, { calls: 5 }]);
      handle(next, after, isBatched, seenByNext);
      await next.start();
      expect(await atLeast(3, seenByNext)).toEqual(units(2, 3, 4));
      await until('health is up', () => next.health().status === 'up', WAIT_MS);
      expect(next.health().lanes).toMatchObject([{ deadLettered: 0 }]);
    });
  });
}

function describeReaders(kit: Kit): void {
  it('are upgraded by history, which throws at one that it does not know', async () => {
    const name = kit.name('usage');
    const [before, after] = [topic(name, V1, ONE_PARTITION), topic(name, V2, ONE_PARTITION)];
    const bus = await started(kit, 'api');
    await bus.publish(before, { calls: 1 });
    await bus.publish(after, { units: 2 });
    expect(await payloadsOf(bus.history(after))).toEqual(units(1, 2));
    await expect(payloadsOf(bus.history(before, { skipUndecodable: true }))).rejects.toThrow(UNKNOWN);
  });

  it('are all accepted by bytes, text and patterns, and only those after the first have a header', async () => {
    const name = kit.name('usage');
    const api = await started(kit, 'api');
    await api.publish(topic(name, versioned(text()), ONE_PARTITION), '1');
    await api.publish(topic(name, versioned(text()).next(text(), String), ONE_PARTITION), '2');
    const seen = { bytes: [] as unknown[], text: [] as unknown[], pattern: [] as unknown[] };
    const [raw, plain, audit] = [kit.bus('raw'), kit.bus('plain'), kit.bus('audit')];
    const numbers = { ...json<number>(), contentType: 'text/plain' };
    raw.subscribe(topic(name, bytes()), (_, each) => void seen.bytes.push(each.header('tl-version')), EARLIEST);
    plain.subscribe(topic(name, text()), (payload) => void seen.text.push(payload), EARLIEST);
    audit.subscribe(topicPattern(new RegExp(`^${name}$`), numbers), (each) => void seen.pattern.push(each), EARLIEST);
    await Promise.all([raw.start(), plain.start(), audit.start()]);
    for (const payloads of Object.values(seen)) await atLeast(2, payloads);
    expect(seen).toEqual({ bytes: [undefined, '2'], text: ['1', '2'], pattern: [1, 2] });
  });

  it("of a kind are upgraded for the topic's own handler", async () => {
    const name = kit.name('usage');
    const all = topic(name, json<unknown>(), ONE_PARTITION);
    const bus = kit.bus('audit');
    const used = all.eventKind('used', V2);
    const seen: unknown[] = [];
    handle(bus, all, false, seen);
    await bus.start();
    await send(bus, PATTERNS['subscriber of a kind'](name, V1), { calls: 1 });
    await send(bus, used, { units: 2 });
    expect(await atLeast(2, seen)).toEqual(units(1, 2));
  });
}

function describeTables(kit: Kit): void {
  it('keep a table behind and its ready() waiting, unless it knows them', async () => {
    const name = kit.name('plans');
    const options = { ...ONE_PARTITION, tombstones: true } as const;
    const [before, after] = [topic(name, V1, options), topic(name, V2, options)];
    const [api, live, late] = await Promise.all([started(kit, 'api'), started(kit, 'a'), started(kit, 'b')]);
    await api.publish(before, { calls: 1 }, { key: 'acme' });
    const loaded = live.table(before);
    await loaded.ready();
    await api.publish(after, { units: 2 }, { key: 'acme' });
    await api.publish(before, { calls: 3 }, { key: 'other' });
    await namesTheVersion(live);
    expect([...loaded]).toEqual([['acme', { calls: 1 }]]);

    const loading = late.table(before).ready();
    let isSettled = false;
    loading.finally(() => (isSettled = true)).catch(() => {});
    await namesTheVersion(late);
    const current = api.table(after);
    await current.ready();
    expect(Object.fromEntries(current)).toEqual({ acme: { units: 2 }, other: { units: 3 } });
    expect(isSettled).toBe(false);
    await late.close();
    await expect(loading).rejects.toThrow();
  });
}

function describeFailures(kit: Kit): void {
  it('dead-letter a message whose upgrade throws or whose header is invalid', async () => {
    const name = kit.name('usage');
    const after = topic(name, V2, ONE_PARTITION);
    const bus = kit.bus('billing');
    const seen: Units[] = [];
    handle(bus, after, false, seen);
    await bus.start();
    await send(bus, topic(name, V1, ONE_PARTITION), { calls: -1 });
    const headers = new Map([['tl-version', bytesOf('two')]]);
    await (await kit.engine()).publish([message(name, '{"units":1}', { keyText: 'acme', headers })]);
    await send(bus, after, { units: 2 });
    expect(await atLeast(1, seen)).toEqual(units(2));
    const errors: string[] = [];
    for await (const { error } of bus.deadLetters(bus.health().lanes[0]!.group!).list()) errors.push(error.text);
    expect(errors).toEqual([
      '[INVALID_PAYLOAD] the upgrade to version 2 failed: calls must not be negative',
      `[DECODE_FAILED] ${name}: the header tl-version must be a positive integer`,
    ]);
  });

  it.each(['subscriber', 'worker'] as const)('follow their values through the redrive of a %s', async (pattern) => {
    const name = kit.name('usage');
    const [before, after] = [PATTERNS[pattern](name, V1), PATTERNS[pattern](name, V2)];
    const bus = kit.bus('billing');
    const seen: Units[] = [];
    const failTwice = (payload: Units): void => {
      if (seen.push(payload) <= 2) throw new Reject('not yet');
    };
    if (after.kind === 'topic') bus.subscribe(after, failTwice, EARLIEST);
    else bus.work(after, failTwice, ONCE);
    await bus.start();
    await send(bus, before, { calls: 1 });
    await send(bus, after, { units: 2 });
    await until('two dead letters', () => bus.health().lanes[0]!.deadLettered === 2, WAIT_MS);
    await bus.deadLetters(bus.health().lanes[0]!.group!).redrive();
    expect(await atLeast(4, seen)).toEqual(units(1, 2, 1, 2));
  });

  it('follow their values through delays, failure hooks, lookups and corrections', async () => {
    const name = kit.name('usage');
    const options = { ...TRACKED, keepPayloads: true, result: json<number>() };
    const [before, after] = [queue(name, V1, options), queue(name, V2, options)];
    const bus = kit.bus('billing');
    const failed: unknown[] = [];
    bus.work(after, (payload) => (payload.units < 10 ? Promise.reject(new Reject('too few')) : payload.units));
    bus.onJobFailed(after, (payload) => void failed.push(payload));
    await bus.start();
    await bus.enqueue(before, { calls: 1 }, { id: 'old' });
    await atLeast(1, failed);
    await bus.enqueue(after, { units: 2 }, { id: 'new', delayMs: 50 });
    expect(await atLeast(2, failed)).toEqual(units(1, 2));
    for (const id of ['old', 'new']) await reaches(bus.job(after, id), 'failed');
    expect(await bus.job(after, 'old').status({ payload: true })).toMatchObject({ payload: { units: 1 } });
    expect((await bus.job(before, 'new').status({ payload: true }))?.payloadError?.text).toContain(UNKNOWN);
    await bus.job(after, 'old').retry({ payload: { units: 11 } });
    await bus.job(before, 'new').retry({ payload: { calls: 12 } });
    expect([await bus.job(after, 'old').result(), await bus.job(after, 'new').result()]).toEqual([11, 12]);
  });
}

/** The cases that need the job store. */
export function describeStoredVersions(kit: Kit): void {
  describe('versions', () => {
    it('let a new worker take the jobs that a running old one does not know', async () => {
      const name = kit.name('usage');
      const [before, after] = [V1, V2].map((codec) => queue(name, json()).jobKind('used', codec as Codec<unknown>));
      const [old, next] = [kit.bus('billing'), kit.bus('billing')];
      const seen: unknown[] = [];
      handle(old, before!, false, []);
      await old.start();
      await send(old, after!, { units: 1 });
      await namesTheVersion(old);
      handle(next, after!, false, seen);
      await next.start();
      await until('the new worker has run the job', () => seen.length > 0, 3 * WAIT_MS);
      expect(seen).toEqual(units(1));
    });

    it('follow their values through a stored schedule', async () => {
      const name = kit.name('usage');
      const [before, after] = [queue(name, V1), queue(name, V2)];
      const bus = kit.bus('billing');
      const seen: Units[] = [];
      handle(bus, after, false, seen);
      await bus.start();
      const [schedules, recurrence] = [bus.schedules(after), cron('0 3 1 1 *', { timeZone: 'UTC' })];
      await schedules.set('old', { recurrence, payload: { units: 0 } });
      await bus.schedules(before).set('old', { recurrence, payload: { calls: 1 }, key: 'acme' });
      await schedules.set('new', { recurrence, payload: { units: 2 }, key: 'acme' });
      expect((await schedules.list()).items.map(({ payload }) => payload)).toEqual(units(2, 1));
      for (const id of ['old', 'new']) await schedules.runNow(id);
      expect(await atLeast(2, seen)).toEqual(units(1, 2));
    });
  });
}
