// The key under which `idempotent` has stored an event without an id. Its group is about to replay that event.
import { json, topic } from '@trunkline/bus';
import * as engineRedis from '@trunkline/engine-redis';
import { waitFor } from '../../../wait.mjs';
import { CENTURY_MS } from '../../application.mjs';

async function handleNew(store, value) {
  const Readings = topic('readings', json(), { partitions: 1 });
  const { bus, engine } = await store.startBus('meter', { announcements: false });
  const idempotent = { ttlMs: CENTURY_MS, store: engineRedis.redisDedupeStore({ url: store.url }) };
  const found = [];
  const handler = bus.subscribe(Readings, (each) => void found.push(each), { idempotent, order: 'partition' });
  await handler.ready();
  await engine.publish([{ channel: Readings.name, value: Buffer.from(`${value}`), headers: new Map() }]);
  await waitFor('the new event', () => found.includes(value));
  await handler.close(10_000);
  return { found, group: bus.group(Readings) };
}

export async function write(store) {
  const { group } = await handleNew(store, 1);
  await group.pause();
  await group.moveTo('earliest');
  await group.resume();
}

export const read = async (store) => (await handleNew(store, 2)).found;

export const expected = () => [2];
