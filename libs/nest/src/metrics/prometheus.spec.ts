import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import { Registry, register } from 'prom-client';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/testing';
import { Bus, Respond, TrunklineModule, Work, call, fixed, json, queue, topic } from '../index.js';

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
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

async function start(service: string, metrics?: boolean | Registry, engine = memory()): Promise<Bus> {
  const options = { service, engine, ...(metrics !== undefined && { metrics }) };
  const module = Test.createTestingModule({ imports: [TrunklineModule.forRoot(options)], providers: [Shop] });
  const app = await module.compile();
  await app.init();
  closing.push(() => app.close());
  return app.get(Bus);
}

/** The value of the first sample of `name` whose line contains all of `labels`. */
async function value(name: string, ...labels: readonly string[]): Promise<number | undefined> {
  const lines = (await register.metrics()).split('\n');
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
