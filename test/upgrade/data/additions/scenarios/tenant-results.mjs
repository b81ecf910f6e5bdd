// The large results of three tenants whose jobs had the same id. Only the keys show whose the first two are.
import { readFileSync, readdirSync } from 'node:fs';
import { queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { keptForever } from '../jobs.mjs';

const FOLDER = 'tenant-results';
const Scans = keptForever(queue('scans', text(), { tracked: true, result: text() }));

/** The threshold keeps the jobs' payloads out of the folder. */
const start = (store) =>
  store.startBus('scanner', { claims: claimCheck({ store: folder(FOLDER), thresholdBytes: 8 }) });
const contents = () => readdirSync(FOLDER).map((name) => readFileSync(`${FOLDER}/${name}`, 'utf8'));

export async function write(store) {
  const { bus } = await start(store);
  bus.work(Scans, (name) => `result of ${name}`);
  for (const tenant of ['ada', 'bob', 'cy']) {
    await bus.enqueue(Scans, tenant, { id: 'reused', tenant });
    await bus.job(Scans, 'reused').result();
  }
  await bus.drain(10_000);
}

export async function read(store) {
  const { bus } = await start(store);
  const { jobs, claims } = await bus.tenant(Scans, 'ada').erase();
  const results = contents().filter((content) => content.startsWith('result'));
  return { jobs, claims, results: results.toSorted(), last: await bus.job(Scans, 'reused').result() };
}

export const expected = () => ({
  jobs: 0,
  claims: 1,
  results: ['result of bob', 'result of cy'],
  last: 'result of cy',
});
