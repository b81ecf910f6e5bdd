import { expect, it } from '@jest/globals';
import { Bus, bytes, call, every, exponential, json, queue, schema, text, topic } from 'trunkline/bus';
import { memory } from 'trunkline/memory';
import { nodeClock as clock, nodeRandom as random } from 'trunkline/bus';
import { until } from '@trunkline/testing';
import { z } from 'zod';

interface Order {
  readonly id: string;
  readonly customer: string;
}
const Email = z.object({ to: z.email(), subject: z.string() });
const done: string[] = [];
const cleanUp = (_atMs: number): void => {};

it('runs without Nest as the page of the bus shows it', async () => {
  const engine = memory();
  const { signal } = new AbortController();
  const yesterday = new Date(Date.now() - 86_400_000);

  const OrderPlaced = topic('orders.placed', json<Order>());
  const PriceChanged = topic('prices', json<number>(), { compact: true, tombstones: true });
  const SendEmail = queue('email.send', schema(Email), { retry: { attempts: 8, backoff: exponential(1_000, 60_000) } });
  const PriceOf = call('price.of', { request: text(), reply: json<number>(), timeoutMs: 30_000 });
  const HowAreYou = call('how.are.you', { request: json<null>(), reply: text(), everyone: true });
  const ScanOf = call.stream('scan.of', { request: text(), item: bytes() });
  const AddUp = call.upload('add.up', { request: text(), part: json<number>(), reply: text() });

  const bus = new Bus({ service: 'billing', engine, clock, random });
  bus.subscribe(OrderPlaced, async ({ id, customer }, message) => {
    await bus.enqueue(SendEmail, { to: customer, subject: `Order ${id}` }, { key: customer, cause: message });
  });
  bus.work(SendEmail, ({ subject }) => void done.push(subject), { concurrency: 20, idempotent: { ttlMs: 3_600_000 } });
  bus.schedule('clean-up', every(3_600_000), ({ atMs }) => cleanUp(atMs));
  bus.respond(PriceOf, (product) => product.length);
  bus.respond(HowAreYou, () => 'well');
  bus.respondStream(ScanOf, async function* (order) {
    for (const page of [1, 2]) yield new TextEncoder().encode(`${order}, page ${page}`);
  });
  bus.respondUpload(AddUp, async (unit, { parts }) => {
    let sum = 0;
    for await (const part of parts) sum += part; // its caller sends as fast as this reads
    return `${sum} ${unit}`;
  });
  await bus.start();

  await bus.publish(OrderPlaced, { id: '7', customer: 'ada@example.com' }, { key: 'ada@example.com' });
  await bus.enqueue(SendEmail, { to: 'ada@example.com', subject: 'Reminder' }, { delayMs: 86_400_000 });
  const price = await bus.request(PriceOf, 'anvil', { timeoutMs: 5_000, signal });
  const { replies } = await bus.gather(HowAreYou, null, { timeoutMs: 500 }); // everybody who answers within it
  for await (const page of bus.requestStream(ScanOf, '7')) done.push(new TextDecoder().decode(page));
  const weight = await bus.upload(AddUp, 'kg', [3, 4]); // any iterable: a file, a cursor, a generator
  for await (const { payload } of bus.history(OrderPlaced, { since: yesterday })) done.push(`again ${payload.id}`);

  await bus.publish(PriceChanged, 25, { key: 'anvil' });
  const prices = bus.table(PriceChanged);
  await prices.ready();
  const newest = prices.get('anvil'); // out of the memory of this process

  await until('the mail is sent', () => done.includes('Order 7'));
  expect(done.toSorted()).toEqual(['7, page 1', '7, page 2', 'Order 7', 'again 7']);
  expect([price, replies, newest, weight]).toEqual([5, ['well'], 25, '7 kg']);

  await bus.deadLetters('email.send.workers').redrive({ where: ({ attempts }) => attempts > 1, perSecond: 50 });
  await bus.group(SendEmail).pause(); // all its workers, in every process; resume(), drain()
  await bus.drain(10_000);
});
