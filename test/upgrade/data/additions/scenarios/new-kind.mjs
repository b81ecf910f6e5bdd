// A group whose contracts lacked a kind skipped one event of it, after an event that it handled.
import { json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

const kindOf = (name) => topic('tickets', json(), { partitions: 1 }).eventKind(name, json());

export async function write(store) {
  const { bus: sender } = await store.startBus('counter');
  const { bus } = await store.startBus('cinema');
  const handler = bus.subscribe(kindOf('sold'), () => {}, { from: 'latest' });
  await handler.ready();
  await sender.publish(kindOf('sold'), 'handled');
  await sender.publish(kindOf('refunded'), 'skipped');
  await waitFor('both events', () => handler.health().handled >= 1 && handler.health().skippedKinds?.refunded === 1);
  await bus.drain(10_000);
}

/** The reader starts an hour later, when `from: 'latest'` would decline the event of a kind that is not new. */
export async function read(store) {
  const clock = store.clockAhead(3_600_000);
  const { bus } = await store.startBus('cinema', { clock });
  const found = [];
  await bus.subscribe(kindOf('refunded'), (ticket) => void found.push(ticket), { from: 'latest' }).ready();
  await waitFor('the skipped event', () => found.length > 0);
  return found;
}

export const expected = () => ['skipped'];
