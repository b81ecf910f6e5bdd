// The reports of an instance that handled one kind of event, and has stopped.
import { json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

function reportsIn(bus) {
  return Array.fromAsync(bus.history(topic('gym.tl-kinds', json())), ({ payload }) => payload);
}

export async function write(store) {
  const Visits = topic('visits', json(), { partitions: 1 });
  const { bus } = await store.startBus('gym');
  await bus.subscribe(Visits.eventKind('entered', json()), () => {}).ready();
  await waitFor('the report', async () => (await reportsIn(bus)).length > 0);
}

export async function read(store) {
  const { bus } = await store.startBus('gym');
  const [{ version, status, intervalMs, handlers }] = await reportsIn(bus);
  return { version, status, intervalMs, handlers };
}

export const expected = () => ({
  version: 1,
  status: 'up',
  intervalMs: 5_000,
  handlers: [{ group: 'visits.gym', eventKinds: ['entered'] }],
});
