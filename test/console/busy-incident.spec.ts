import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, call, fixed, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { Page } from 'playwright-core';
import { MARKUP, demo, openConsole, screenshot } from './harness.js';

const SUCCESSES = 100_000;
const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;
const PAGE = '/queues/busy.syncs';

/** The payload is the status that the CRM responds with during its outage. */
const Syncs = queue('busy.syncs', json<number>(), {
  tracked: true,
  keepFinishedCount: 2 * SUCCESSES,
  retry: { attempts: 2, backoff: fixed(HOUR_MS) },
});
const Quote = call('busy.quote', { request: json<number>(), reply: json<number>() });

const instances = [1, 2].map(() => {
  const engine = kafka({ brokers: demo.brokers.split(',') });
  return new Bus({ service: 'crm', engine, clock: nodeClock, random: nodeRandom });
});
const bus = instances[0]!;
let isDown = true;
let repaired = 0;

function sync(status: number): void {
  if (status === 200) return;
  if (isDown) throw new (status === 429 ? Error : Reject)(`Request failed with status code ${status}`);
  repaired += 1;
}

const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const enqueue = (count: number, status: number, options = {}) =>
  Promise.all(Array.from({ length: count }, () => bus.enqueue(Syncs, status, options)));

async function expectCounts(expected: Record<string, number>) {
  const check = async () => (expect(await bus.jobs(Syncs).counts()).toMatchObject(expected), true);
  await until('the counts', check, WAIT_MS);
}

/** What the open confirmation says that it will affect. */
async function affected(page: Page) {
  const items = page.getByRole('dialog').getByRole('listitem');
  await items.first().waitFor();
  return await items.allTextContents();
}

beforeAll(async () => {
  for (const instance of instances) {
    instance.work(Syncs, sync, { concurrency: 200 });
    instance.respond(Quote, () => Promise.reject(new RangeError('no connections left')));
  }
  await Promise.all(instances.map((instance) => instance.start()));
  await enqueue(20, 503);
  await enqueue(2, 410);
  await enqueue(1_100, 429, { tenant: 'north' });
  await enqueue(300, 429, { tenant: MARKUP });
  await enqueue(5, 201, { tenant: 'south', delayMs: HOUR_MS });
  for (let sent = 0; sent < SUCCESSES; sent += 2_000) await enqueue(2_000, 200);
  await expectCounts({ completed: SUCCESSES, failed: 22, retrying: 1_400 });
}, 5 * WAIT_MS);
afterAll(async () => {
  await bus.jobs(Syncs).purge();
  await bus.jobs(Syncs).clean({ state: 'failed' });
  await Promise.all(instances.map((instance) => instance.close()));
});

it('reports a call whose requests all fail', async () => {
  await Promise.allSettled(Array.from({ length: 30 }, () => bus.request(Quote, 1)));
  const page = await openConsole();
  await page.getByRole('region', { name: 'Problems' }).getByRole('listitem').first().waitFor();
  const expand = page.getByRole('button', { name: /^Show all/ }); // Other specs leave problems too.
  if (await expand.isVisible()) await expand.click();
  const problem = page.getByRole('listitem').filter({ hasText: '"respond busy.quote" of crm is failing' });
  await problem.getByText(/30 of 30 requests failed .* with RangeError/).waitFor();
  await screenshot(page, 'busy-overview');
  await problem.getByRole('link', { name: 'Open the call' }).click();
  await page.getByRole('heading', { name: 'busy.quote' }).waitFor();
});

it('discards the dead letters of one status, and leaves those of another', async () => {
  const page = await openConsole('/dead-letters?group=busy.syncs.workers');
  await click(page, 'Discard 22…');
  expect(await affected(page)).toEqual([expect.stringMatching(/^20 × .*503$/), expect.stringMatching(/^2 × .*410$/)]);
  await screenshot(page, 'busy-discard');
  await click(page, 'Go back');
  await page.getByRole('table', { name: 'Errors' }).getByText('status code 410').click();
  await click(page, 'Discard 2…');
  await click(page, 'Discard 2 dead letters');
  await expectCounts({ failed: 20 });
});

it('cleans only the failed jobs that the confirmation showed', async () => {
  await enqueue(450, 404, { tenant: 'west' });
  await expectCounts({ failed: 470 });
  const page = await openConsole(`${PAGE}?state=failed&tenant=west`);
  await click(page, 'Clean');
  expect(await affected(page)).toEqual(['450 × failed', '450 × west', '450 × Request failed with status code 404']);
  await enqueue(3, 503, { tenant: 'west' });
  await expectCounts({ failed: 473 });
  await click(page, 'Remove jobs');
  await page.getByText('Removed 450 jobs').waitFor();
  await expectCounts({ failed: 23 });
});

it("cancels one tenant's jobs", async () => {
  isDown = false;
  const [{ id }] = (await bus.jobs(Syncs).list({ tenant: MARKUP })).jobs;
  await bus.enqueue(Syncs, 200, { id, tenant: MARKUP, ifExists: 'after' });
  const page = await openConsole(`${PAGE}?tenant=${encodeURIComponent(MARKUP)}`);
  await click(page, 'Cancel all');
  expect(await affected(page)).toContain(`300 × ${MARKUP}`);
  await page.getByText('This also cancels 1 later job').waitFor();
  await screenshot(page, 'busy-cancel');
  await click(page, 'Cancel jobs');
  await page.getByText('Cancelled 300 jobs').waitFor();
});

it('ends the backoffs of the others, and continues after a failed request', async () => {
  const page = await openConsole(`${PAGE}?state=retrying`);
  await click(page, 'Run all now');
  await page.getByRole('heading', { name: 'Run 1,100 jobs now?' }).waitFor();
  let requests = 0;
  await page.route('**/jobs/apply', (route) => (++requests === 3 ? route.abort() : route.continue()));
  await click(page, 'Run jobs');
  await page.getByRole('dialog').locator('.tone-danger').waitFor();
  await page.getByText('400 of 1,100 processed').waitFor();
  await screenshot(page, 'busy-interrupted');
  await click(page, 'Run jobs');
  await page.getByText('Released 1,100 jobs').waitFor();
  await expectCounts({ completed: SUCCESSES + 1_100, cancelled: 300, delayed: 5 });
  expect(repaired).toBe(1_100);
});

it('runs and cancels a selection, and counts what a purge would cancel', async () => {
  const page = await openConsole(`${PAGE}?state=delayed`);
  for (const row of [1, 2]) await page.getByRole('checkbox').nth(row).check();
  await screenshot(page, 'busy-selection');
  await click(page, 'Run 2 selected now');
  await click(page, 'Run jobs');
  await page.getByRole('tab', { name: /^Delayed\s*3/ }).waitFor();
  await page.getByRole('row').filter({ hasText: 'south' }).getByRole('button', { name: 'Purge' }).click();
  await page.getByRole('dialog').getByText('3 × delayed').waitFor();
  await screenshot(page, 'busy-purge');
  await click(page, 'Go back');
  await page.getByLabel('Select the jobs on this page').check();
  await click(page, 'Cancel 3 selected');
  await click(page, 'Cancel jobs');
  await expectCounts({ completed: SUCCESSES + 1_102, cancelled: 303, delayed: 0 });
});
