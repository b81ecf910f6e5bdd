// Events of two kinds with a `kindHeader`, and the dead letter of one.
import { Reject, json, topic } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

function contracts() {
  const Parcels = topic('parcels', json(), { partitions: 1, kindHeader: 'type' });
  return { Packed: Parcels.eventKind('packed', json()), Lost: Parcels.eventKind('lost', json()) };
}

export async function write(store) {
  const { Packed, Lost } = contracts();
  const { bus } = await store.startBus('courier');
  const handler = bus.subscribe(Lost, () => Promise.reject(new Reject('a bug')));
  await handler.ready();
  await bus.publish(Lost, 1);
  await waitFor('the dead letter', () => handler.health().deadLettered === 1);
  await handler.close(10_000);
  await bus.publish(Packed, 2);
}

export async function read(store) {
  const { bus } = await store.startBus('courier');
  const found = [];
  const record = (id, message) => void found.push([id, message.kind, message.header('type')]);
  await bus.subscribe(Object.values(contracts()), record).ready();
  await waitFor('the waiting event', () => found.length >= 1);
  await bus.deadLetters('parcels.courier').redrive();
  await waitFor('the redriven event', () => found.length >= 2);
  return found;
}

export const expected = () => [
  [2, 'packed', 'packed'],
  [1, 'lost', 'lost'],
];
