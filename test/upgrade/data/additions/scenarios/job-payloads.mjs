// The expired payloads of a waiting and a cancelled job, after the first scan of their queue.
import { readFileSync, readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { waitFor } from '../../../wait.mjs';
import { keptForever, recordRuns } from '../jobs.mjs';

const FOLDER = 'job-payloads';
const Pages = keptForever(queue('pages', text(), { tracked: true }));
/** With this retention, scans are a minute apart. */
const SLOW_RETENTION_MS = 14 * 60_000;

const claimsWith = (retentionMs) => claimCheck({ store: folder(FOLDER), thresholdBytes: 0, retentionMs });
const fileCount = () => readdirSync(FOLDER).length;

export async function write(store) {
  const { bus: sender } = await store.startBus('scanner', { claims: claimsWith(1) });
  for (const id of ['waiting', 'cancelled']) await sender.enqueue(Pages, id, { id });
  await sender.job(Pages, 'cancelled').cancel();
  await sleep(10);
  const { bus } = await store.startBus('printer', { claims: claimsWith(SLOW_RETENTION_MS) });
  bus.work(Pages, () => {}).pause();
  const isScan = (name) => name.endsWith('0'.repeat(22)) && 'used' in JSON.parse(readFileSync(`${FOLDER}/${name}`));
  await waitFor('the end of the scan', () => readdirSync(FOLDER).some(isScan));
}

/** The worker removes a payload in its first scan only if it has read the stored one. */
export async function read(store) {
  const { bus } = await store.startBus('printer', { claims: claimsWith(SLOW_RETENTION_MS) });
  const before = fileCount();
  const { worker, until } = recordRuns(bus, Pages, {});
  worker.pause();
  await waitFor('the removal of a payload', () => fileCount() < before, 30_000);
  worker.resume();
  return { before, runs: await until(expected().runs) };
}

export const expected = () => ({ before: 3, runs: { 'no key': [['waiting', 1]] } });
