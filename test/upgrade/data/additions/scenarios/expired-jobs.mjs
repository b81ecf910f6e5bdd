// The store remembers when a waiting job expires, and that a job has joined a set after its admission.
import { json, queue } from '@trunkline/bus';
import { DELAY_MS, keptForever } from '../jobs.mjs';

const Codes = keptForever(queue('codes', json(), { tracked: true, maxWaiting: 2 }));

export async function write(store) {
  const { bus } = await store.startBus('codes');
  await bus.enqueue(Codes, 'old', { id: 'expiring', expiresAt: new Date(Date.now() + DELAY_MS) });
  await bus.enqueue(Codes, 'member', { id: 'member' });
  await bus.enqueue(Codes, 'member', { id: 'member', set: 'batch' });
  await bus.drain(10_000);
}

export async function read(store) {
  const { bus } = await store.startBus('codes');
  const { created } = await bus.enqueue(Codes, 'new', { id: 'expiring' });
  return { created, set: (await bus.job(Codes, 'member').status()).set };
}

export const expected = () => ({ created: true, set: 'batch' });
