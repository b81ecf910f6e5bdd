// Payloads of versions 1 and 2 as events, waiting jobs and a stored schedule.
import { every, json, queue, topic, versioned } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { HOUR_MS, keptForever } from '../jobs.mjs';

export const second = () => versioned(json()).next(json(), ({ calls }) => ({ units: calls }));
/** Each upgrade changes the payload, so a version that was lost or misread shows in the result. */
export const third = () => second().next(json(), ({ units }) => `${units} units`);

const contracts = (codec) => ({
  Usage: topic('usage', codec, { partitions: 1 }),
  Bills: keptForever(queue('bills', codec, { tracked: true })),
});

export async function write(store) {
  const { bus } = await store.startBus('api');
  for (const [codec, payload] of [
    [json(), { calls: 1 }],
    [second(), { units: 2 }],
  ]) {
    await bus.publish(contracts(codec).Usage, payload);
    await bus.enqueue(contracts(codec).Bills, payload, { key: 'acme' });
  }
  await bus.schedules(contracts(second()).Bills).set('hourly', { recurrence: every(HOUR_MS), payload: { units: 3 } });
}

export async function read(store) {
  const { Usage, Bills } = contracts(third());
  const { bus } = await store.startBus('billing');
  const events = (await Array.fromAsync(bus.history(Usage))).map(({ payload }) => payload);
  const { payload: schedule } = await bus.schedules(Bills).get('hourly');
  const jobs = [];
  bus.work(Bills, (payload, { key }) => void (key === 'acme' && jobs.push(payload)));
  await waitFor('both jobs', () => jobs.length >= 2);
  return { events, jobs, schedule };
}

export const expected = () => ({ events: ['1 units', '2 units'], jobs: ['1 units', '2 units'], schedule: '3 units' });
