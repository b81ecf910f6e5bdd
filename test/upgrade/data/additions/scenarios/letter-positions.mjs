// Failed jobs that store the positions of their dead letters. A retry closes the job's own letter, and reads none.
import { Reject, json, queue } from '@trunkline/bus';
import { keptForever, recordRuns } from '../jobs.mjs';

const Invoices = keptForever(queue('invoices', json(), { tracked: true, partitions: 1 }));
const IDS = ['april', 'may'];

export async function write(store) {
  const { bus } = await store.startBus('invoices');
  const worker = bus.work(Invoices, () => Promise.reject(new Reject('closed account')));
  await worker.ready();
  for (const id of IDS) {
    await bus.enqueue(Invoices, id, { id });
    await Promise.allSettled([bus.job(Invoices, id).result()]);
  }
  await worker.close(10_000);
}

export async function read(store) {
  const { bus, engine } = await store.startBus('invoices');
  const stored = await engine.capabilities.jobs.find(Invoices.name);
  const { jobs } = await stored.list({ order: 'oldest', limit: 10 });
  const isRetried = await bus.job(Invoices, 'may').retry();
  const letters = [];
  for await (const { offset, diedAtMs, isRedriven } of bus.deadLetters('invoices.workers').list()) {
    const job = jobs.find(({ letter }) => letter?.offset === offset && letter.timestampMs === diedAtMs);
    letters.push([job?.id, isRedriven]);
  }
  return { isRetried, letters, runs: await recordRuns(bus, Invoices, {}).until(expected().runs) };
}

export const expected = () => ({
  isRetried: true,
  letters: [
    ['april', false],
    ['may', true],
  ],
  runs: { 'no key': [['may', 1]] },
});
