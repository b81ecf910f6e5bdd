// A paused queue whose worker crashed with leases, retries and waiting jobs. The reader's worker converts that state.
import { RetryLater, json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { retryPolicy } from '../../application.mjs';
import { DELAY_MS, HOUR_MS, forever, recordRuns, waitForLag, waitUntilUp } from '../jobs.mjs';

const Parcels = queue('parcels', json(), { partitions: 1, priorities: true });
const OPTIONS = { concurrency: 3, retry: retryPolicy(DELAY_MS) };
const BACKLOG = Array.from({ length: 20 }, (_, index) => `backlog-${index}`);
const LARGE = 'large '.repeat(2_000);

/** Redis decides by its own clock what is due, so only a broker can hold a retry that must not run yet. */
const postponedJobs = ({ name }) => (name === 'redis' ? [] : ['postponed', 'after postponed']);

export async function write(store) {
  const { bus, engine } = await store.startBus('parcels');
  const { worker, until } = recordRuns(bus, Parcels, OPTIONS, (job) => {
    if (job === 'retrying') throw new Error('the carrier is unavailable');
    if (job === 'postponed') throw new RetryLater(HOUR_MS);
    return job.startsWith('running') ? forever() : undefined;
  });
  await worker.ready();
  const jobs = {
    before: ['done'],
    leased: ['done', 'running', 'after running'],
    failed: ['retrying', 'after retrying'],
    postponed: postponedJobs(store),
    after: ['done'],
  };
  for (const [key, payloads] of Object.entries(jobs))
    for (const job of payloads) await bus.enqueue(Parcels, job, { key });
  for (const job of ['running without a key', 'done']) await bus.enqueue(Parcels, job);
  await until({ leased: ['done', 'running'], 'no key': ['running without a key', 'done'] });
  await waitForLag(engine, Parcels, 5 + jobs.postponed.length);

  // The first of these takes the worker's last slot, so the others are indexed but wait.
  await Promise.all(['running last', ...BACKLOG].map((job) => bus.enqueue(Parcels, job, { key: job })));
  await until({ 'running last': ['running last'] });
  await bus.group(Parcels).pause();
  await waitFor('the pause', () => worker.health().state === 'paused');
  await bus.enqueue(Parcels, LARGE, { key: 'claimed' });
  await bus.enqueue(Parcels, 'urgent', { key: 'urgent', priority: 'high' });
  await bus.enqueue(Parcels, 'delayed', { key: 'delayed', delayMs: DELAY_MS });
}

export async function read(store) {
  const { bus, engine } = await store.startBus('parcels');
  const wasPaused = await bus.group(Parcels).isPaused();
  await bus.group(Parcels).resume();
  const { until } = recordRuns(bus, Parcels, OPTIONS, (job) => {
    if (job === 'retrying') throw new Error('the carrier is still unavailable');
  });
  const runs = await until(expected().runs);
  await waitForLag(engine, Parcels, postponedJobs(store).length);
  await waitUntilUp(bus);
  return {
    wasPaused,
    runs,
    deadAfterAttempts: await Array.fromAsync(bus.deadLetters('parcels.workers').list(), ({ attempts }) => attempts),
  };
}

export const expected = () => ({
  wasPaused: true,
  runs: {
    leased: [
      ['running', 1],
      ['after running', 1],
    ],
    failed: [
      ['retrying', 2],
      ['after retrying', 1],
    ],
    'no key': [['running without a key', 1]],
    ...Object.fromEntries(['running last', ...BACKLOG].map((job) => [job, [[job, 1]]])),
    claimed: [[LARGE, 1]],
    urgent: [['urgent', 1]],
    delayed: [['delayed', 1]],
  },
  // The stored failure counts, so a second one exhausts the retry policy.
  deadAfterAttempts: [2],
});
