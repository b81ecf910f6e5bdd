import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, every, fixed, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { startConsoleServer } from '@trunkline/console';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { Page } from 'playwright-core';
import { MARKUP, button, demo, fetchJson, openConsole, screenshot } from './harness.js';

const WAIT_MS = 40_000;
const HOUR_MS = 3_600_000;
const PAGE = '/queues/incident.charges';
const IDLE_TENANT = `Idle ${MARKUP}`;

interface Charge {
  readonly invoice: string;
  readonly cents: number;
  readonly note?: string;
}

const Charges = queue('incident.charges', json<Charge>(), {
  tracked: true,
  keepPayloads: true,
  retry: { attempts: 4, backoff: fixed(HOUR_MS) },
});

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const row = (page: Page, table: string, hasText: string) => region(page, table).getByRole('row').filter({ hasText });

const instances = [1, 2].map(() => {
  const engine = kafka({ brokers: demo.brokers.split(',') });
  return new Bus({ service: 'billing', engine, clock: nodeClock, random: nodeRandom });
});
const bus = instances[0]!;
const charged: string[] = [];
let isGatewayDown = true;

/** It is not idempotent, and ignores its signal. */
function chargeCard({ invoice, cents }: Charge): void {
  if (cents < 0) throw new Reject(`negative amount ${MARKUP}`);
  if (isGatewayDown)
    throw invoice === 'slow' ? new Error('the gateway timed out') : new Reject('the API key has expired');
  charged.push(`${invoice}:${cents}`);
}

const enqueue = (id: string, tenant: string, cents = 100, options = {}) =>
  bus.enqueue(Charges, { invoice: id, cents, note: MARKUP }, { id, tenant, ...options });

/** Expects exactly these charges since the previous call. */
async function expectCharges(...expected: string[]) {
  await until('the charges', () => charged.length >= expected.length, WAIT_MS);
  expect(charged.splice(0).sort()).toEqual(expected);
}

beforeAll(async () => {
  for (const instance of instances) instance.work(Charges, chargeCard);
  await Promise.all(instances.map((instance) => instance.start()));
  for (const tenant of ['north', 'south'])
    for (const number of [1, 2, 3]) await enqueue(`${tenant[0]}-${number}`, tenant);
  await enqueue('typo', 'west', -250);
  await enqueue('slow', 'west');
  await bus
    .schedules(Charges)
    .set('fee', { recurrence: every(8_760 * HOUR_MS), payload: { invoice: 'fee', cents: 5 } });
  const haveFailed = async () => {
    const { failed, retrying } = await bus.jobs(Charges).counts();
    return failed === 7 && retrying === 1;
  };
  await until('the jobs have failed', haveFailed, WAIT_MS);
  isGatewayDown = false;
});
afterAll(async () => {
  await bus.jobs(Charges).purge();
  await Promise.all(instances.map((instance) => instance.close()));
});

it('shows the incident in a read-only console, which offers and accepts no repair', async () => {
  const server = await startConsoleServer({ ...busInternals(bus).connection, bus, port: 0, readOnly: true });
  try {
    const page = await openConsole(`${PAGE}?state=failed`, server.loginUrl);
    await row(page, 'Jobs', '"cents":-250').waitFor();
    for (const name of ['Set limits', 'Retry all', 'Clean', 'Retry', 'Remove', 'Pause a tenant', 'Edit', 'Run now'])
      expect({ name, isDisabled: await button(page, name).first().isDisabled() }).toEqual({ name, isDisabled: true });
    expect(await page.getByRole('checkbox').count()).toBe(0);
    await page.getByRole('link', { name: 'typo' }).click();
    expect(await button(page, 'Edit and retry').isDisabled()).toBe(true);
    const headers = { authorization: `Bearer ${server.token}` };
    for (const action of [
      'limits',
      'job/remove',
      'job/correct',
      'jobs/retry',
      'jobs/retry-all',
      'schedule/edit',
      'schedule/run',
    ])
      await expect(fetchJson(`${server.origin}/api${PAGE}/${action}`, { confirm: true }, headers)).rejects.toThrow(
        'read-only',
      );
  } finally {
    await server.close();
  }
});

it('limits the queue, pauses an idle tenant, and says why its job waits', async () => {
  const page = await openConsole(PAGE);
  await button(page, 'Set limits').click();
  await page.getByLabel('Concurrency in each process').fill('two');
  await page.getByLabel('Concurrency of each tenant').fill('1');
  await button(page, 'Save limits').click();
  await page.getByText('“Concurrency in each process” must be an integer').waitFor();
  await screenshot(page, 'incident-limits');
  await page.getByLabel('Concurrency in each process').fill('2');
  await button(page, 'Save limits').click();
  await page.getByText('Saved the limits').waitFor();
  expect(await bus.group(Charges).getLimits()).toEqual({ concurrency: 2, tenantConcurrency: 1 });

  await page.getByLabel('Search tenants').fill('idle');
  await page.getByText('No name contains this text.').waitFor();
  await button(page, 'Pause a tenant').click();
  await page.getByLabel('Name', { exact: true }).fill(IDLE_TENANT);
  await button(page, 'Pause tenant').click();
  await row(page, 'Tenants', IDLE_TENANT).getByText('Paused').waitFor();
  await enqueue('held', IDLE_TENANT);
  await row(page, 'Jobs', `The tenant ${IDLE_TENANT} is paused.`).waitFor();
  await screenshot(page, 'incident-queue');
  await button(row(page, 'Tenants', IDLE_TENANT), 'Resume').click();
  await expectCharges('held:100');
});

it("retries a selection, and then the rest of one tenant's jobs", async () => {
  const page = await openConsole(`${PAGE}?state=failed&tenant=north`);
  await page.getByLabel('Select the failed jobs on this page').check();
  await page.getByLabel('Select n-3').uncheck();
  await bus.job(Charges, 'n-2').retry(); // Someone else is faster.
  await button(page, 'Retry 2 selected').click();
  await page.getByText('Retried 1 job, and skipped 1').waitFor();
  await expectCharges('n-1:100', 'n-2:100');
  await button(page, 'Retry all').click();
  await screenshot(page, 'incident-retry-all');
  await button(page, 'Retry jobs').click();
  await expectCharges('n-3:100');
  await page.getByRole('tab', { name: /^Completed/ }).click();
  await row(page, 'Jobs', '"invoice":"n-1"').waitFor();
});

it('ends a backoff, corrects a payload and removes a job', async () => {
  const page = await openConsole(`${PAGE}/jobs/slow`);
  const open = (id: string) => page.goto(new URL(id, page.url()).href);
  await region(page, 'Stack trace').getByText('chargeCard').waitFor();
  for (const text of ['1 of 4', 'Next retry', 'It is in a backoff, which ends in'])
    await page.getByText(text).waitFor();
  await screenshot(page, 'incident-backoff');
  await button(page, 'Run now').click();
  await expectCharges('slow:100');

  await open('typo');
  await button(page, 'Edit and retry').click();
  const field = page.getByRole('dialog').getByRole('textbox');
  const text = await field.inputValue();
  await field.fill(text.replace('-250', 'IBAN42'));
  await button(page, 'Retry job').click();
  await page.getByText('Invalid payload for incident.charges').waitFor();
  await until('the log', () => demo.lines.some((line) => /action failed.*job\/correct/.test(line)), WAIT_MS);
  expect(demo.lines.filter((line) => line.includes('IBAN42'))).toEqual([]);
  await screenshot(page, 'incident-correct');
  await field.fill(text.replace('-250', '250'));
  await button(page, 'Retry job').click();
  await expectCharges('typo:250');
  await region(page, 'Payload').getByText('"cents": 250').waitFor();

  await open('s-1');
  await button(page, 'Remove').click();
  await button(page, 'Remove job').click();
  await region(page, 'Jobs').waitFor();
  expect(await bus.job(Charges, 's-1').status()).toBeUndefined();
});

it("redrives one tenant's dead letters, and shows which one could not run", async () => {
  await enqueue('s-2', 'south', 999, { delayMs: HOUR_MS });
  const page = await openConsole('/dead-letters?group=incident.charges.workers&tenant=south');
  await page
    .getByRole('button', { name: /^Redrive/ })
    .first()
    .click();
  await button(page.getByRole('dialog'), 'Redrive 2 dead letters').click();
  await page.getByText('Redrove 1 dead letter and left 1 open').waitFor();
  const outcomes = await page.getByRole('table', { name: 'Outcomes' }).locator('tbody tr').allTextContents();
  expect(outcomes).toEqual([expect.stringContaining('s-2Blocked'), expect.stringContaining('s-3Redriven')]);
  await screenshot(page, 'incident-redrive');
  await expectCharges('s-3:100');
});

it('edits and runs a stored schedule, and charts the failures of both instances', async () => {
  const page = await openConsole(PAGE);
  await button(row(page, 'Stored schedules', 'fee'), 'Edit').click();
  await page.getByLabel('Recurrence').fill('0 3 29 2 * UTC');
  await page.getByRole('textbox', { name: 'Payload' }).fill('{ "invoice": "fee", "cents": 7 }');
  await screenshot(page, 'incident-schedule');
  await button(page, 'Save schedule').click();
  await button(row(page, 'Stored schedules', '0 3 29 2 *'), 'Run now').click();
  await button(page, 'Run schedule').click();
  await expectCharges('fee:7');
  await region(page, 'History').getByText('8 failed', { exact: true }).waitFor();
  await page.getByRole('img', { name: 'Failures' }).locator('canvas').waitFor();
});
