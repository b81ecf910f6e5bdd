// Two retrying jobs of one tenant. Only the backoff that `SlowTenant` gave has the mark by which `resume()` ends it.
import { RetryLater, SlowTenant, json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { HOUR_MS, recordRuns } from '../jobs.mjs';

const Hooks = queue('hooks', json());
const ERRORS = { postponed: RetryLater, slowed: SlowTenant };

const countRetrying = async (bus) => (await bus.tenant(Hooks, 'ada').status()).counts.retrying;

export async function write(store) {
  const { bus } = await store.startBus('hooks');
  const worker = bus.work(Hooks, (job) => Promise.reject(new ERRORS[job](HOUR_MS)));
  for (const [index, job] of Object.keys(ERRORS).entries()) {
    await bus.enqueue(Hooks, job, { tenant: 'ada', key: job });
    await waitFor(`the backoff of ${job}`, async () => (await countRetrying(bus)) === index + 1);
  }
  await worker.close(5_000);
}

export async function read(store) {
  const { bus } = await store.startBus('hooks');
  const before = await countRetrying(bus);
  await bus.tenant(Hooks, 'ada').resume();
  const runs = await recordRuns(bus, Hooks, {}).until(expected().runs);
  return { before, runs, after: await countRetrying(bus) };
}

export const expected = () => ({ before: 2, runs: { slowed: [['slowed', 2]] }, after: 1 });
