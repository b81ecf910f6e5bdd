// A failed tracked job whose dead letter was discarded, on both stores. It can still be retried.
import { Reject, json, queue } from '@trunkline/bus';
import { keptForever, recordRuns } from '../jobs.mjs';

const QUEUES = [
  keptForever(queue('payouts', json(), { tracked: true, partitions: 1 })),
  keptForever(queue('logged-payouts', json(), { tracked: true, partitions: 1, sharing: 'partitions' })),
];

export async function write(store) {
  const { bus } = await store.startBus('payouts');
  for (const Payouts of QUEUES) {
    const worker = bus.work(Payouts, () => Promise.reject(new Reject('closed account')));
    await worker.ready();
    await bus.enqueue(Payouts, 70, { id: 'may' });
    await Promise.allSettled([bus.job(Payouts, 'may').result()]);
    await worker.close(10_000);
    await bus.deadLetters(`${Payouts.name}.workers`).discard(0);
  }
}

export async function read(store) {
  const { bus } = await store.startBus('payouts');
  const found = [];
  for (const Payouts of QUEUES) {
    const { matched } = await bus.deadLetters(`${Payouts.name}.workers`).redrive();
    const isRetried = await bus.job(Payouts, 'may').retry();
    found.push({ matched, isRetried, runs: await recordRuns(bus, Payouts, {}).until(expected()[0].runs) });
  }
  return found;
}

export const expected = () => QUEUES.map(() => ({ matched: 0, isRetried: true, runs: { 'no key': [[70, 1]] } }));
