// The copy of a queue's state on Redis, which restores the queue after its string keys have been deleted.
import { json, queue } from '@trunkline/bus';
import { Redis } from 'ioredis';
import { keptForever, recordRuns } from '../jobs.mjs';

const Quotes = keptForever(queue('quotes', json(), { tracked: true, partitions: 1 }));

export async function write(store) {
  const { bus } = await store.startBus('quotes');
  for (const day of [1, 2]) await bus.enqueue(Quotes, day, { key: 'gold' });
}

export async function read(store) {
  const client = new Redis(store.url);
  const [, strings] = await client.scan(0, 'COUNT', 10_000, 'TYPE', 'string');
  await client.del(strings);
  await client.quit();
  const { bus } = await store.startBus('quotes');
  await bus.enqueue(Quotes, 3, { key: 'gold' });
  const runs = await recordRuns(bus, Quotes, {}).until(expected().runs);
  return { lostState: strings.some((key) => key.endsWith(':jobs:state')), runs };
}

export const expected = () => ({ lostState: true, runs: { gold: [1, 2, 3].map((day) => [day, 1]) } });
