// Jobs of the job store in every state, with keys, priorities and results of each size.
import { Reject, json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { CENTURY_MS, retryPolicy } from '../../application.mjs';
import { DELAY_MS, forever, keptForever, recordRuns, waitUntilUp } from '../jobs.mjs';

const Exports = keptForever(queue('exports', json(), { tracked: true, result: json(), priorities: true }));
const Thumbnails = queue('thumbnails', json(), { priorities: true, retentionMs: CENTURY_MS });
const OPTIONS = { retry: retryPolicy(DELAY_MS) };
/** A result is stored with its job, in a record of its own, or in the claim store, depending on its size. */
const RESULTS = { short: 'Grüße 🚚', long: 'long '.repeat(100), claimed: 'large '.repeat(2_000) };
const STATES = {
  short: 'completed',
  long: 'completed',
  claimed: 'completed',
  failed: 'failed',
  retrying: 'retrying',
  running: 'running',
  waiting: 'waiting',
  cancelled: 'cancelled',
  replaced: 'waiting',
  delayed: 'delayed',
};
/** These jobs wait because they share the key of the running one. */
const BLOCKED = ['waiting', 'cancelled', 'replaced'];

export async function write(store) {
  const { bus } = await store.startBus('exports');
  const work = async (name, message) => {
    if (name === 'failed') throw new Reject('unknown month');
    if (name === 'retrying') throw new Error('the printer is unavailable');
    if (name === 'running') await message.progress({ pages: 3 }).then(forever);
    return RESULTS[name];
  };
  await bus.work(Exports, work, OPTIONS).ready();
  for (const [id, state] of Object.entries(STATES)) {
    const options = { id, key: BLOCKED.includes(id) ? 'running' : id };
    await bus.enqueue(Exports, id, { ...options, ...(id === 'delayed' && { delayMs: DELAY_MS }) });
    const job = bus.job(Exports, id);
    if (id === 'cancelled') await job.cancel();
    if (id === 'replaced') await bus.enqueue(Exports, 'replacement', { ...options, ifExists: 'replace' });
    await waitFor(`${id} to be ${state}`, async () => {
      const status = await job.status();
      return status.state === state && (id !== 'running' || status.progress !== undefined);
    });
  }
  for (const name of ['first', 'second']) await bus.enqueue(Thumbnails, name);
  await bus.enqueue(Thumbnails, 'urgent', { priority: 'high' });
  await bus.enqueue(Thumbnails, 'delayed', { key: 'later', delayMs: DELAY_MS });
}

export async function read(store) {
  const { bus } = await store.startBus('exports');
  const statuses = {};
  for (const id of Object.keys(expected().statuses)) {
    const { state, attempt, error } = await bus.job(Exports, id).status();
    statuses[id] = { state, attempt, error };
  }
  const { progress } = await bus.job(Exports, 'running').status();
  await bus.job(Exports, 'failed').retry();
  await bus.enqueue(Exports, 'duplicate', { id: 'waiting' });
  const runs = await recordRuns(bus, Exports, OPTIONS, (name) => `${name} ran`).until(expected().runs);
  const thumbnails = await recordRuns(bus, Thumbnails, { concurrency: 1 }).until(expected().thumbnails);
  const results = {};
  for (const id of Object.keys(expected().results)) results[id] = await bus.job(Exports, id).result();
  await waitUntilUp(bus);
  return { statuses, progress, runs, thumbnails, results };
}

const firstAttempts = (...names) => names.map((name) => [name, 1]);

export const expected = () => ({
  statuses: {
    short: { state: 'completed', attempt: 1 },
    failed: { state: 'failed', attempt: 1, error: { code: 'REJECTED', text: 'unknown month' } },
    cancelled: { state: 'cancelled', attempt: 0 },
    waiting: { state: 'waiting', attempt: 0 },
  },
  progress: { pages: 3 },
  runs: {
    running: [['running', 2], ...firstAttempts('waiting', 'replacement')],
    retrying: [['retrying', 2]],
    failed: firstAttempts('failed'),
    delayed: firstAttempts('delayed'),
  },
  thumbnails: { 'no key': firstAttempts('urgent', 'first', 'second'), later: firstAttempts('delayed') },
  results: { ...RESULTS, retrying: 'retrying ran', replaced: 'replacement ran' },
});
