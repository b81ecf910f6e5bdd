// A group's redrive channel, with a finished event, one that waits for its second attempt, and a tombstone after that.
import { Reject, RetryLater, text, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Stock = topic('stock', text(), { partitions: 1, tombstones: true });

export async function write(store) {
  const { bus } = await store.startBus('depot');
  const handler = bus.subscribe(Stock, (event, message) => {
    if (message.header('tl-redrives') === undefined) throw new Reject('a bug');
    if (event === 'finished') return;
    handler.pause();
    throw new RetryLater(100);
  });
  await handler.ready();
  for (const event of ['finished', 'retrying', null]) await bus.publish(Stock, event, { key: 'anvil' });
  await waitFor('the dead letters', () => handler.health().deadLettered === 3);
  await bus.deadLetters('stock.depot').redrive();
  await waitFor('the failed attempt', () => handler.health().retried === 1);
  await handler.close(10_000);
}

export async function read(store) {
  const { bus } = await store.startBus('depot');
  const found = [];
  await bus
    .subscribe(Stock, (event, message) => {
      const { key, offset, attempt } = message;
      if (message.header('tl-redrives') !== undefined) found.push({ event, key, offset, attempt });
    })
    .ready();
  await waitFor('the redriven events', () => found.length >= 2);
  return found;
}

export const expected = () => [
  { event: 'retrying', key: 'anvil', offset: 1, attempt: 2 },
  { event: null, key: 'anvil', offset: 2, attempt: 1 },
];
