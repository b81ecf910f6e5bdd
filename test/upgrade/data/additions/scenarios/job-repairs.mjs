// Stack traces, attempt limits, kept payloads, a corrected job and a removed one, on both stores.
import { Reject, json, queue } from '@trunkline/bus';
import { keptForever, recordRuns, waitUntilUp } from '../jobs.mjs';

const OPTIONS = { tracked: true, keepPayloads: true, partitions: 1 };
const QUEUES = [
  keptForever(queue('refunds', json(), OPTIONS)),
  keptForever(queue('logged-refunds', json(), { ...OPTIONS, sharing: 'partitions' })),
];
const IDS = ['completed', 'corrected', 'failed', 'removed'];

function refund(id) {
  if (id !== 'completed') throw new Reject('closed account');
}

export async function write(store) {
  const { bus } = await store.startBus('refunds');
  for (const Refunds of QUEUES) {
    const worker = bus.work(Refunds, refund);
    await worker.ready();
    for (const id of IDS) await bus.enqueue(Refunds, id, { id, retry: { attempts: 7 } });
    await Promise.allSettled(IDS.map((id) => bus.job(Refunds, id).result()));
    await worker.close(10_000);
    await bus.job(Refunds, 'corrected').retry({ payload: 'new account' });
    await bus.job(Refunds, 'removed').remove();
  }
}

export async function read(store) {
  const { bus } = await store.startBus('refunds');
  const found = [];
  for (const Refunds of QUEUES) {
    const page = await bus.jobs(Refunds).list({ payload: true });
    const jobs = page.jobs.map(({ state, payload, maxAttempts, stack = '' }) => [
      state,
      payload,
      maxAttempts,
      stack.includes('closed account'),
    ]);
    found.push({ jobs, runs: await recordRuns(bus, Refunds, {}).until(expected()[0].runs) });
  }
  await waitUntilUp(bus);
  return found;
}

export const expected = () =>
  QUEUES.map(() => ({
    jobs: [
      ['completed', 'completed', 7, false],
      ['waiting', 'new account', 7, false],
      ['failed', 'failed', 7, true],
    ],
    runs: { 'no key': [['new account', 1]] },
  }));
