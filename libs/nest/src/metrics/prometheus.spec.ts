import 'reflect-metadata';
import { once } from 'node:events';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import { AggregatorRegistry, Registry, register } from 'prom-client';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { wrapEngine } from '@trunkline/bus/engine';
import { until } from '@trunkline/test-support';
import {
  Bus,
  type BusEngine,
  Respond,
  TrunklineHealthIndicator,
  TrunklineModule,
  Work,
  call,
  fixed,
  json,
  queue,
  topic,
} from '../index.js';

const Send = queue('email.send', json<string>(), { retry: { attempts: 2, backoff: fixed(1) } });
const Price = call('price.of', { request: json<string>(), reply: json<number>(), timeoutMs: 5_000 });

@Injectable()
class Shop {
  @Work(Send)
  send(to: string): void {
    if (to === 'invalid') throw new TypeError('no such address');
  }
  @Respond(Price)
  price(product: string): number {
    return product.length;
  }
}

const closing: (() => Promise<void>)[] = [];
const indicators = new WeakMap<Bus, TrunklineHealthIndicator>();
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

async function start(service: string, metrics?: boolean | Registry, engine: BusEngine = memory()): Promise<Bus> {
  const options = { service, engine, ...(metrics !== undefined && { metrics }) };
  const module = Test.createTestingModule({ imports: [TrunklineModule.forRoot(options)], providers: [Shop] });
  const app = await module.compile();
  await app.init();
  closing.push(() => app.close());
  indicators.set(app.get(Bus), app.get(TrunklineHealthIndicator));
  return app.get(Bus);
}

/** The value of the first sample of `name` whose line contains all of `labels`. */
async function value(name: string, ...labels: readonly string[]): Promise<number | undefined> {
  return valueIn(await register.metrics(), name, ...labels);
}

function valueIn(scrape: string, name: string, ...labels: readonly string[]): number | undefined {
  const lines = scrape.split('\n');
  const line = lines.find((text) => text.startsWith(`${name}{`) && labels.every((label) => text.includes(label)));
  return line === undefined ? undefined : Number(line.slice(line.lastIndexOf(' ')));
}

it('reports sent, handled, retried and dead-lettered messages by contract and group', async () => {
  const bus = await start('shop');
  await Promise.all(['ada', 'bob', 'invalid'].map((to) => bus.enqueue(Send, to)));
  await bus.request(Price, 'anvil');
  const group = 'messaging_consumer_group_name="email.send.workers"';
  await until('the dead letter', async () => (await value('trunkline_messages_dead_lettered_total', group)) === 1);
  expect(await value('messaging_client_sent_messages_total', 'name="enqueue"', '"email.send"')).toBe(3);
  expect(await value('messaging_client_consumed_messages_total', group)).toBe(2);
  expect(await value('messaging_client_consumed_messages_total', group, 'error_type="TypeError"')).toBe(2);
  expect(await value('trunkline_messages_handled_total', group)).toBe(2);
  expect(await value('trunkline_messages_retried_total', group)).toBe(1);
  expect(await value('messaging_process_duration_seconds_bucket', group, 'le="+Inf"')).toBe(2);
  expect(await value('messaging_client_operation_duration_seconds_count', 'name="request"', '"price.of"')).toBe(1);
  expect(await value('trunkline_handler_up', group)).toBe(1);
  expect(await value('trunkline_requests_pending', 'service_name="shop"')).toBe(0);
  await until('all is acknowledged', async () => (await value('trunkline_group_lag_messages', group)) === 0);
});

it('counts repeats', async () => {
  const bus = await start('shop');
  const Exports = queue('exports', json<number>());
  const first = bus.work(Exports, () => new Promise<void>(() => {}));
  await bus.enqueue(Exports, 1);
  await until('the job runs', () => first.health().inFlight === 1);
  await first.close(0);
  const second = bus.work(Exports, () => {});
  await until('it has run again', () => second.health().handled === 1);
  expect(await value('trunkline_messages_repeated_total', '"exports"')).toBe(1);
});

it('counts missed events and expired dead letters', async () => {
  const bus = await start('shop', true, memory({ store: new MemoryStore({ maxMessages: 2 }) }));
  const Orders = topic('orders', json<number>(), { partitions: 1 });
  const first = bus.subscribe(Orders, () => Promise.reject(new Error('invalid')), { retry: { attempts: 1 } });
  await first.ready();
  for (const order of [1, 2, 3]) {
    await bus.publish(Orders, order);
    await until('the dead letter', () => first.health().deadLettered === order);
  }
  expect(await value('trunkline_messages_missed_total', '"orders"')).toBe(0);
  await first.close(1_000);
  for (const order of [4, 5, 6, 7, 8]) await bus.publish(Orders, order);
  bus.subscribe(Orders, () => {});
  await until(
    'the expired letter',
    async () => (await value('trunkline_dead_letters_expired_total', '"orders"')) === 1,
  );
  expect(await value('trunkline_messages_missed_total', '"orders"')).toBe(3);
});

it('counts an expired job as expired, but not a cancelled one', async () => {
  const bus = await start('shop');
  const Reports = queue('reports', json<number>(), { tracked: true });
  const worker = bus.work(Reports, (_, { signal }) => once(signal, 'abort').then(() => {}));
  const { id } = await bus.enqueue(Reports, 1);
  await until('the job runs', () => worker.health().inFlight === 1);
  await bus.job(Reports, id).cancel();
  await bus.enqueue(Reports, 2, { expiresAt: new Date(Date.now() - 1_000) });
  await until('both jobs are dropped', () => worker.health().expired === 2);
  expect(await value('trunkline_messages_expired_total', '"reports"')).toBe(1);
});

it('reports the backlog of the queues that it works on or declares', async () => {
  const bus = await start('shop');
  const Exports = queue('exports', json<number>());
  bus.declare([Exports]);
  await Promise.all([1, 2].map((job) => bus.enqueue(Exports, job)));
  const enqueuedMs = Date.now();
  await until('the jobs have waited', () => Date.now() > enqueuedMs);
  expect({
    declared: await value('trunkline_queue_backlog_jobs', '"exports"'),
    worked: await value('trunkline_queue_backlog_jobs', '"email.send"'),
    idleAge: await value('trunkline_queue_oldest_waiting_seconds', '"email.send"'),
  }).toEqual({ declared: 2, worked: 0, idleAge: 0 });
  expect(await value('trunkline_queue_oldest_waiting_seconds', '"exports"')).toBeGreaterThan(0);
});

it('reports every bus in the process until it is closed', async () => {
  await start('one');
  await start('two');
  await start('silent', false);
  const of = (service: string): Promise<number | undefined> =>
    value('trunkline_requests_pending', `service_name="${service}"`);
  expect([await of('one'), await of('two'), await of('silent')]).toEqual([0, 0, undefined]);
  await closing.shift()?.();
  expect([await of('one'), await of('two')]).toEqual([undefined, 0]);
});

it('labels failed requests with their error', async () => {
  const bus = await start('asker');
  const Unanswered = call('unanswered', { request: json<string>(), reply: json<string>() });
  await expect(bus.request(Unanswered, 'hello?')).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  const ended = 'messaging_client_operation_duration_seconds_count';
  expect(await value(ended, '"unanswered"', 'error_type="NO_RESPONDER"')).toBe(1);
  expect(await value(ended, '"unanswered"', '} 0')).toBe(0);
});

it('writes to a custom registry, with histograms typed as histograms', async () => {
  const registry = new Registry();
  const bus = await start('own', registry);
  await bus.request(Price, 'anvil');
  const text = await registry.metrics();
  expect(text).toContain(
    '# TYPE messaging_process_duration_seconds histogram\nmessaging_process_duration_seconds_bucket{',
  );
  expect(await value('trunkline_requests_pending', 'service_name="own"')).toBeUndefined();
});

it('reports trunkline_up as the health check does', async () => {
  let outage: string | undefined;
  const inner = memory();
  const capabilities = { ...inner.capabilities, whyUnreachable: () => outage };
  const bus = await start('shop', true, wrapEngine(inner, { capabilities }));
  const read = async () => [(await indicators.get(bus)!.check('bus'))['bus']!.status, await value('trunkline_up')];
  expect(await read()).toEqual(['up', 1]);
  outage = 'the server is unreachable';
  expect(await read()).toEqual(['down', 0]);
  outage = undefined;
  await bus.group(Send).pause();
  await until('the pause', async () => (await value('trunkline_handler_paused', '"email.send"')) === 1);
  expect(await read()).toEqual(['up', 1]);
  expect(await value('trunkline_handler_paused', '"price.of"')).toBe(0);
});

it('reports nothing as down during a graceful shutdown', async () => {
  const [running, engineClosing] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const inner = memory();
  let isEngineClosing = false;
  const close = async (): Promise<void> => {
    isEngineClosing = true;
    await engineClosing.promise;
    await inner.close();
  };
  const bus = await start('shop', true, wrapEngine(inner, { close }));
  const Exports = queue('exports', json<number>());
  await bus.table(topic('prices', json<number>(), { compact: true })).ready();
  const worker = bus.work(Exports, () => running.promise);
  await bus.enqueue(Exports, 1);
  await until('the job runs', () => worker.health().inFlight === 1);
  const down = async () => (await register.metrics()).split('\n').filter((line) => /_up\{.* 0$/.test(line));

  const closed = closing.pop()!();
  await until('the handlers stop', () => worker.health().state === 'closed');
  const whileRunning = await down();
  running.resolve();
  await until('the engine closes', () => isEngineClosing);
  const whileClosing = await down();
  engineClosing.resolve();
  await closed;
  expect({ whileRunning, whileClosing }).toEqual({ whileRunning: [], whileClosing: [] });
});

it('merges the series of handlers and buses that have equal labels', async () => {
  const store = new MemoryStore();
  const bus = await start('shop', true, memory({ store }));
  await start('shop', true, memory({ store }));
  const Prices = topic('prices', json<number>());
  const caches = ['a', 'b'].map((group) => bus.subscribe(Prices, () => {}, { broadcast: true, group }));
  await Promise.all(caches.map((cache) => cache.ready()));
  await bus.publish(Prices, 1);
  await until('both have run', () => caches.every((cache) => cache.health().handled === 1));
  const lines = (await register.metrics()).split('\n').filter((line) => /^\w/.test(line));
  const series = lines.map((line) => line.slice(0, line.lastIndexOf(' ')));
  expect({
    repeated: series.filter((each, at) => series.indexOf(each) !== at),
    handled: await value('trunkline_messages_handled_total', '"prices"'),
    durations: await value('messaging_process_duration_seconds_bucket', '"prices"', 'le="+Inf"'),
    up: await value('trunkline_handler_up', '"prices"'),
  }).toEqual({ repeated: [], handled: 2, durations: 2, up: 1 });
});

it('merges correctly across the workers of node:cluster', async () => {
  const store = new MemoryStore();
  const registries = [new Registry(), new Registry(), new Registry()];
  const buses = await Promise.all(registries.map((registry) => start('shop', registry, memory({ store }))));
  await buses[0]!.group(Send).pause();
  await until('all have paused', () =>
    buses.every((bus) => bus.health().lanes.some(({ state }) => state === 'paused')),
  );
  const startedMs = Date.now();
  for (const bus of buses) await bus.enqueue(Send, 'ada');
  await until('the jobs have waited', () => Date.now() > startedMs + 100);
  const scrapes = await Promise.all(registries.map((registry) => registry.getMetricsAsJSON()));
  const merged = await AggregatorRegistry.aggregate(scrapes).metrics();
  const ofQueue = (name: string) => valueIn(merged, name, '"email.send"');
  expect({
    sent: ofQueue('messaging_client_sent_messages_total'),
    backlog: ofQueue('trunkline_queue_backlog_jobs'),
    lag: ofQueue('trunkline_group_lag_messages'),
    paused: ofQueue('trunkline_handler_paused'),
  }).toEqual({ sent: 3, backlog: 3, lag: 3, paused: 1 });
  expect(ofQueue('trunkline_queue_oldest_waiting_seconds')).toBeLessThanOrEqual((Date.now() - startedMs + 1) / 1_000);

  const gauges = scrapes[0]!.filter(({ type }) => String(type) === 'gauge');
  const gaugesWith = (wanted: string) => gauges.flatMap(({ name, aggregator }) => (aggregator === wanted ? name : []));
  expect({ min: gaugesWith('min'), sum: gaugesWith('sum') }).toEqual({
    min: ['trunkline_up', 'trunkline_handler_up'],
    sum: ['trunkline_messages_in_flight', 'trunkline_requests_pending', 'trunkline_streams_open'],
  });
});

it('labels sends and attempts with their declared kind', async () => {
  const bus = await start('shop');
  const Media = queue('media', json<number>(), { retry: { attempts: 1 } });
  const [Resize, Crop] = [Media.jobKind('resize', json<number>()), Media.jobKind('crop', json<number>())];
  const plain = bus.work(Media, () => {});
  await bus.enqueue(Media, 1);
  await until('the job without a kind has run', () => plain.health().handled === 1);
  bus.work(Resize, () => Promise.reject(new TypeError('too large')));
  bus.work(Crop, () => {});
  await bus.enqueue(Resize, 2);
  await until('the dead letter', () => plain.health().deadLettered === 1);
  const lines = (await register.metrics()).split('\n');
  const countsOf = (name: string) =>
    lines.flatMap((line) =>
      line.startsWith(name) && line.includes('"media"') ? line.replace(/.*(media|workers)",?/, '') : [],
    );
  expect(countsOf('messaging_client_sent_messages_total')).toEqual(['} 1', 'trunkline_kind="resize"} 1']);
  expect(countsOf('messaging_client_consumed_messages_total')).toEqual([
    '} 1',
    'trunkline_kind="resize"} 0',
    'trunkline_kind="resize",error_type="TypeError"} 1',
    'trunkline_kind="crop"} 0',
  ]);
});

it('takes no label from the kind of an event that has no handler of its own', async () => {
  const bus = await start('shop');
  const Orders = topic('orders', json<number>(), { kindHeader: 'type' });
  const Placed = Orders.eventKind('placed', json<number>());
  const others = bus.subscribe(Orders, () => {});
  await bus.subscribe(Placed, () => {}).ready();
  await bus.publish(Placed, 1);
  await bus.publish(Orders, 2, { headers: { type: 'customer-42' } });
  await until('both have run', () => others.health().handled === 2);
  expect(await value('messaging_process_duration_seconds_count', 'trunkline_kind="placed"')).toBe(1);
  expect(await register.metrics()).not.toContain('customer-42');
});
