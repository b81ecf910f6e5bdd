// A tenant's wait for its rate, in the journal of a broker's queue.
import { json, queue } from '@trunkline/bus';
import { HOUR_MS, recordRuns } from '../jobs.mjs';

const Syncs = queue('hourly-syncs', json());
const HOURLY = { concurrency: 1, tenantRate: { count: 1, perMs: HOUR_MS } };

const send = (bus, tenant, job) => bus.enqueue(Syncs, job, { tenant, key: tenant });

export async function write(store) {
  const { bus } = await store.startBus('hourly-syncs');
  await send(bus, 'ada', 'done');
  await send(bus, 'ada', 'over the limit');
  const { worker, until } = recordRuns(bus, Syncs, HOURLY);
  await until({ ada: ['done'] });
  await worker.close(5_000);
}

export async function read(store) {
  const { bus } = await store.startBus('hourly-syncs');
  await send(bus, 'bob', 'allowed');
  const runs = await recordRuns(bus, Syncs, HOURLY).until({ bob: ['allowed'] });
  return { runs, waiting: (await bus.tenant(Syncs, 'ada').status()).counts.waiting };
}

export const expected = () => ({ runs: { bob: [['allowed', 1]] }, waiting: 1 });
