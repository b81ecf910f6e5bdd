// A queue that was moved from partitions to leases with a pending retry, and has had no worker since. The reader's
// worker converts it back.
import { json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { retryPolicy } from '../../application.mjs';
import { DELAY_MS, recordRuns, waitForLag } from '../jobs.mjs';

const refunds = (sharing) => queue('refunds', json(), { partitions: 1, ...sharing });
const OPTIONS = { retry: retryPolicy(DELAY_MS) };
const RUNS = { retrying: [['retrying', 2]], waiting: [['waiting', 1]] };

export async function write(store) {
  const Refunds = refunds({ sharing: 'partitions' });
  const { bus, engine } = await store.startBus('refunds');
  const { worker } = recordRuns(bus, Refunds, OPTIONS, (job) => {
    if (job === 'retrying') throw new Error('the bank is unavailable');
  });
  await worker.ready();
  for (const job of ['done-1', 'retrying', 'done-2']) await bus.enqueue(Refunds, job, { key: job });
  await waitFor('the refunds', () => worker.health().handled === 2 && worker.health().retried === 1);
  await worker.close(5_000);
  await bus.enqueue(Refunds, 'waiting', { key: 'waiting' });
  await engine.capabilities.admin.migrateToLeases([Refunds.name], 'refunds.workers');
  await bus.drain(10_000);
}

export async function read(store) {
  const Refunds = refunds();
  const { bus, engine } = await store.startBus('refunds');
  const { until } = recordRuns(bus, Refunds, OPTIONS);
  const runs = await until(RUNS);
  await waitForLag(engine, Refunds, 0);
  return { runs };
}

export const expected = () => ({ runs: RUNS });
