import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { BusWorld, RecordingLogger, TelemetryRecorder } from '@trunkline/test-support';
import type { JournalEntry } from '../../engine.js';
import { type BusOptions, call, fixed, json, queue, topic } from '../../index.js';

const Orders = topic('orders', json<number>(), { partitions: 1 });
const Mail = queue('mail', json<number>(), { retry: { attempts: 2, backoff: fixed(10) } });
let world: BusWorld;
let engine: TelemetryRecorder;
let logger: RecordingLogger;
beforeEach(() => {
  world = new BusWorld();
  engine = new TelemetryRecorder({ store: world.store, clock: world.clock });
  logger = new RecordingLogger();
});
afterEach(() => world.close());

const createBus = (options: Partial<BusOptions>) => world.bus('shop', { engine, logger, ...options });
const records = <T>() => engine.written.map(({ value }) => JSON.parse(fromUtf8(value!)) as T);
const entries = () => records<JournalEntry[]>().flat();

describe('the journal', () => {
  it('samples whole flows, and records every failure with the attempt after it', async () => {
    const bus = createBus({ journal: { sampleRate: 0.25 } });
    bus.subscribe(Orders, (order) => bus.enqueue(Mail, order));
    bus.work(Mail, (order, { attempt }) => {
      if (order < 10 && attempt === 1) throw new RangeError('busy');
    });
    await bus.start();
    await Promise.all(Array.from({ length: 400 }, (_, order) => bus.publish(Orders, order)));
    await world.pass(1_000);
    const rootsOf = (channel: string) =>
      entries().flatMap((entry) => (entry.channel === channel && entry.attempt === 1 ? [entry.rootId] : []));
    const failed = entries().filter(({ outcome }) => outcome === 'retried');
    expect(failed.map(({ error }) => error)).toEqual(
      Array.from({ length: 10 }, () => ({ type: 'RangeError', message: 'busy' })),
    );
    expect(entries().filter(({ attempt }) => attempt === 2)).toHaveLength(10);
    expect(new Set(rootsOf('mail'))).toEqual(new Set([...rootsOf('orders'), ...failed.map(({ rootId }) => rootId)]));
    expect(Math.abs(rootsOf('orders').length - 100)).toBeLessThan(60);
  });

  it('keeps part of its rate for failures, and writes what is left when the bus closes', async () => {
    const Fail = call('fail', { request: json<number>(), reply: json<number>() });
    const bus = createBus({ journal: { maxEntriesPerSecond: 10 } });
    bus.subscribe(Orders, () => {});
    bus.respond(Fail, () => Promise.reject(new Error('no')));
    await bus.start();
    await Promise.all(Array.from({ length: 50 }, (_, order) => bus.publish(Orders, order)));
    await world.pass(1);
    for (let count = 0; count < 5; count++) await bus.request(Fail, 0).catch(() => {});
    await bus.close();
    expect(entries().map(({ outcome }) => outcome)).toEqual([
      ...Array<string>(8).fill('succeeded'),
      'failed',
      'failed',
    ]);
  });

  it('buffers a bounded number of entries while the engine does not respond', async () => {
    const bus = createBus({ journal: { maxEntriesPerSecond: 10 } });
    bus.subscribe(Orders, () => {});
    await bus.start();
    engine.outcome = () => new Promise(() => {});
    for (let order = 0; order < 50; order++) await Promise.all([bus.publish(Orders, order), world.pass(1_000)]);
    await bus.close();
    expect(records<JournalEntry[]>().map(({ length }) => length)).toEqual([1, 8]);
  });
});
