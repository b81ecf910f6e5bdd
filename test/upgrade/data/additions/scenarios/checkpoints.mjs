// The checkpoints of a subscriber whose group was deleted, and of a dead letter that has expired and was reported.
import { Reject, json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const Readings = topic('readings', json(), { partitions: 1 });
const GROUP = 'readings.meter';

function handle(reading) {
  if (reading < 0) throw new Reject('negative');
}

async function startMeter(store) {
  const { bus } = await store.startBus('meter');
  const subscriber = bus.subscribe(Readings, handle, { from: 'latest' });
  await subscriber.ready();
  return { bus, subscriber };
}

export async function write(store) {
  const admin = store.newClient().admin();
  const expire = async (before) =>
    (await admin.topics.deleteRecords([{ topic: `${GROUP}.dead`, partition: 0, before }])).check();
  const { bus: sender } = await store.startBus('sensor');
  const first = await startMeter(store);
  for (const reading of [-1, -2, -3]) await sender.publish(Readings, reading);
  await waitFor('the dead letters', () => first.subscriber.health().deadLettered === 3);
  await first.bus.drain(10_000);
  await expire(1);
  const second = await startMeter(store);
  await waitFor('the report', () => second.subscriber.health().expiredDeadLetters === 1);
  await second.bus.drain(10_000);
  await expire(3);
  await sender.publish(Readings, 4);
  (await admin.groups.delete([GROUP])).check();
}

export async function read(store) {
  const { subscriber } = await startMeter(store);
  await waitFor('the reports', () => subscriber.health().missed > 0 && subscriber.health().expiredDeadLetters > 0);
  const { missed, expiredDeadLetters } = subscriber.health();
  return { missed, expiredDeadLetters };
}

export const expected = () => ({ missed: 1, expiredDeadLetters: 2 });
