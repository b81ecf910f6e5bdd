// Fills the topic that the console searches, or reads it with a plain consumer that parses every payload.
import { json, topic } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/kafka-client';
import { createBus } from '../lib/create-bus.mjs';
import { args, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';

const { port, action, count } = args();
const Orders = topic('orders', json(), { partitions: 4 });
const bus = createBus({ port });
await bus.start();

async function fill() {
  const { perSecond } = await timeOperations(count, 2_000, (number) => {
    const id = `order-${number}`;
    const order = {
      id,
      state: number % 10 === 0 ? 'refunded' : 'paid',
      email: `customer-${number % 50_000}@example.com`,
      items: [{ product: 'anvil', quantity: 1 + (number % 5), price: 9.5 }],
    };
    return bus.publish(Orders, order, { key: id });
  });
  return { perSecond };
}

async function consume() {
  const startedMs = nowMs();
  const consumer = bus.native(KafkaClient).consumer({ reset: 'earliest' });
  await consumer.assign(
    Array.from({ length: Orders.partitions }, (_, partition) => ({ topic: Orders.name, partition })),
  );
  const decoder = new TextDecoder();
  let [read, matches] = [0, 0];
  while (read < count) {
    const records = await consumer.poll(1_000);
    for (const { value } of records) if (JSON.parse(decoder.decode(value)).id === 'order-7') matches += 1;
    read += records.length;
  }
  if (matches !== 1) throw new Error(`the consumer found ${matches} matches instead of 1`);
  return { ms: nowMs() - startedMs, peakMb: process.resourceUsage().maxRSS / 1024 };
}

sendToParent(await (action === 'fill' ? fill() : consume()));
