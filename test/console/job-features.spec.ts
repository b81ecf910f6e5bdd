import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, every, fixed, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { Page } from 'playwright-core';
import { MARKUP, button, demo, openConsole, screenshot } from './harness.js';

const WAIT_MS = 40_000;
const HOUR_MS = 3_600_000;
const NAME = `${MARKUP} {a}:b/c?d&e=%2F# 日本 😀`;
const Media = queue('features.media', json(), { tracked: true, priorities: 4 });
const Odd = Media.jobKind(NAME, json(), { output: json() });

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const row = (page: Page, table: string) => region(page, table).getByRole('row').filter({ hasText: NAME });

let bus: Bus;
beforeAll(async () => {
  const engine = kafka({ brokers: demo.brokers.split(',') });
  bus = new Bus({
    service: 'features',
    engine,
    clock: nodeClock,
    random: nodeRandom,
    announcements: { intervalMs: 300 },
  });
  await bus.start();
});
afterAll(() => bus.close());

it('filters jobs by name, and controls a tenant, a set and a stored schedule', async () => {
  await bus.enqueue(Odd, 1, { id: 'of-tenant', tenant: NAME, priority: 2, delayMs: HOUR_MS });
  await bus.enqueue(Media, 2, { id: 'of-set', tenant: 'acme', set: NAME, delayMs: HOUR_MS });
  await bus.schedules(Odd).set(NAME, { recurrence: every(8_760 * HOUR_MS), payload: { text: MARKUP } });
  await bus.group(Media).setLimits({ tenantConcurrency: 3 });
  const page = await openConsole('/queues/features.media');
  await page.getByText('Concurrency of each tenant: 3.').waitFor();

  await button(row(page, 'Tenants'), 'Limits').click();
  await page.getByLabel('Weight').fill('five');
  await button(page, 'Save limits').click();
  await page.getByText('“Weight” must be').waitFor();
  await page.getByLabel('Weight').fill('5');
  await screenshot(page, 'tenant-limits');
  await button(page, 'Save limits').click();
  await button(row(page, 'Tenants'), 'Pause').click();
  await button(page, 'Pause tenant').click();
  await row(page, 'Tenants').getByText('Paused').waitFor();
  expect(await bus.tenant(Media, NAME).status()).toMatchObject({ isPaused: true, limits: { weight: 5 } });
  await screenshot(page, 'queue-features');
  await button(row(page, 'Tenants'), 'Resume').click();

  const job = (id: string) => region(page, 'Jobs').getByRole('link', { name: id });
  await row(page, 'Tenants').getByRole('link').click();
  await job('of-set').waitFor({ state: 'detached' });
  await job('of-tenant').waitFor();
  await page.getByLabel('Tenant', { exact: true }).fill('');
  await page.getByLabel('Set', { exact: true }).fill(NAME);
  await button(page, 'Filter').click();
  await job('of-tenant').waitFor({ state: 'detached' });
  await job('of-set').waitFor();
  await button(page, 'Clear').click();

  await button(row(page, 'Sets'), 'Cancel').click();
  await button(page, 'Cancel set').click();
  await row(page, 'Sets').getByText('Open, cancelled').waitFor();
  await button(row(page, 'Tenants'), 'Purge').click();
  await button(page, 'Purge tenant').click();
  await page.getByRole('tab', { name: /^Cancelled\s*2/ }).click();
  await button(page, 'Clean').click();
  await button(page, 'Remove jobs').click();
  await page.getByText('Removed 2 jobs').waitFor();

  await button(row(page, 'Stored schedules'), 'Show').click();
  await page.getByRole('dialog').getByText('"text"').waitFor();
  await button(page.getByRole('dialog'), 'Close').click();
  await button(row(page, 'Stored schedules'), 'Delete').click();
  await button(page, 'Delete schedule').click();
  await region(page, 'Stored schedules').waitFor({ state: 'detached' });
  expect(await bus.schedules(Media).get(NAME)).toBeUndefined();
});

it('enqueues a job with a kind, priority, tenant and set, and follows its output', async () => {
  let finish = (): void => {};
  const mayFinish = new Promise<void>((resolve) => (finish = resolve));
  let id: string | undefined;
  const worker = bus.work(Odd, async (_, { emit, jobId }) => {
    await Promise.all(Array.from({ length: 30 }, (__, at) => emit({ row: `row ${at}.` })));
    id = jobId;
    await mayFinish;
    await emit(MARKUP);
  });
  try {
    const page = await openConsole('/messages?channel=features.media');
    await page.getByRole('button', { name: /^Send/ }).click();
    const form = page.getByRole('dialog');
    for (const label of ['Kind', 'Tenant', 'Set'])
      await form.getByLabel(label, { exact: true }).fill(label === 'Set' ? `${NAME}2` : NAME);
    await form.getByLabel('Priority').selectOption('3');
    await button(form, 'Enqueue').click();
    await until('the job runs', () => id !== undefined, WAIT_MS);
    await screenshot(page, 'send-job');
    expect(await bus.job(Odd, id!).status()).toMatchObject({ kind: NAME, priority: 3, tenant: NAME, set: `${NAME}2` });

    const details = await openConsole(`/queues/features.media/jobs/${id}`);
    const output = region(details, 'Output');
    await output.getByText('row 29.').waitFor();
    expect(await details.getByRole('link', { name: NAME }).count()).toBe(3);
    finish();
    await output.getByText('data-injected').waitFor();
    await screenshot(details, 'job-output');
    await button(output, 'First').click();
    await output.getByText('row 0.').waitFor();
  } finally {
    finish();
    await worker.close(WAIT_MS);
  }
});

it('shows an open breaker and a kind that has no handler', async () => {
  const Sync = queue('features.sync', json(), { tracked: true });
  const [Known, Unknown] = [Sync.jobKind('known', json()), Sync.jobKind(NAME, json())];
  const worker = bus.work(Known, () => Promise.reject(new Error(MARKUP)), {
    breaker: { failures: 1, backoff: fixed(HOUR_MS) },
  });
  try {
    await bus.enqueue(Unknown, 1);
    const page = await openConsole('/queues/features.sync');
    await page.getByText(/whose kind has no handler.*data-injected/).waitFor();
    await bus.enqueue(Known, 1);
    await page.getByText('The circuit breaker is open in 1 of 1 worker').waitFor();
    await screenshot(page, 'breaker');
  } finally {
    await worker.close(0);
    await bus.jobs(Sync).purge();
  }
});
