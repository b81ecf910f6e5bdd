// A queue from before leases, with its own delay log and a dead letter's stack trace.
import { Reject, json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { DELAY_MS, recordRuns, waitUntilUp } from '../jobs.mjs';

const Invoices = queue('invoices', json(), { partitions: 1 });
const RUNS = { waiting: [['waiting', 1]], delayed: [['delayed', 1]] };

export async function write(store) {
  const { bus } = await store.startBus('invoices');
  const worker = bus.work(Invoices, () => {
    throw new Reject('unknown customer');
  });
  await worker.ready();
  await bus.enqueue(Invoices, 'dead');
  await waitFor('the dead letter', () => worker.health().deadLettered === 1);
  await worker.close(5_000);
  await bus.enqueue(Invoices, 'waiting', { key: 'waiting' });
  await bus.enqueue(Invoices, 'delayed', { key: 'delayed', delayMs: DELAY_MS });
  await bus.drain(10_000);
}

export async function read(store) {
  const { bus } = await store.startBus('invoices');
  const { worker, until } = recordRuns(bus, Invoices, {}, () => {});
  const runs = await until(RUNS);
  await waitUntilUp(bus);
  return {
    runs,
    sharing: worker.health().sharing,
    stacks: await Array.fromAsync(bus.deadLetters('invoices.workers').list(), ({ error }) => error.stack),
  };
}

export const expected = () => ({
  runs: RUNS,
  sharing: 'partitions',
  stacks: ['Reject: unknown customer'],
});
