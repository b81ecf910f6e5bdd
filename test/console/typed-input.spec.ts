// What the console does with text as people type or paste it.
import { afterEach, expect, it } from '@jest/globals';
import { Reject, call, every, json, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import type { Page } from 'playwright-core';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { PHONE, button, openConsole } from './harness.js';

const HOUR_MS = 3_600_000;
const Mail = queue('mail', json<number>(), { tracked: true });
const Orders = topic('orders', json<{ city: string }>(), { partitions: 1 });

const resources = new Resources();
afterEach(() => resources.close());

async function startShop() {
  const engine = memory();
  const { loginUrl } = await resources.console(engine);
  const bus = resources.service('shop', engine);
  await bus.start();
  return { bus, open: (path: string) => openConsole(path, loginUrl) };
}

async function expectCells(page: Page, names: RegExp, expected: string) {
  const cells = page.getByRole('cell', { name: names });
  await until(`only ${expected} is listed`, async () => (await cells.allInnerTexts()).join() === expected, 10_000);
}

it.each([
  ['a desktop', { width: 1360, height: 860 }],
  ['a phone', PHONE],
])('applies a filter that was only typed before it cancels all jobs, on %s', async (_, viewport) => {
  const { bus, open } = await startShop();
  for (const tenant of ['acme', 'globex', 'globex']) await bus.enqueue(Mail, 1, { tenant });
  const page = await open('/queues/mail?state=waiting');
  await page.setViewportSize(viewport);
  await page.getByLabel('Tenant', { exact: true }).fill('acme');
  await button(page, 'Cancel all').click();
  expect(await page.getByRole('heading', { name: /^Cancel \d/ }).innerText()).toBe('Cancel 1 job?');
  expect(new URL(page.url()).searchParams.get('tenant')).toBe('acme');
  await button(page, 'Cancel jobs').click();
  await page.getByText('Cancelled 1 job').waitFor();
  expect(await bus.jobs(Mail).counts()).toMatchObject({ waiting: 2, cancelled: 1 });
});

it('applies a filter that was only typed before it cleans finished jobs', async () => {
  const { bus, open } = await startShop();
  for (const tenant of ['acme', 'globex']) await bus.enqueue(Mail, 1, { tenant });
  await bus.jobs(Mail).purge();
  const page = await open('/queues/mail?state=cancelled');
  await page.getByLabel('Tenant', { exact: true }).fill('acme');
  await button(page, 'Clean').click();
  await button(page, 'Remove jobs').click();
  expect(await page.getByText(/^Removed \d/).innerText()).toBe('Removed 1 job');
  expect(await bus.jobs(Mail).counts()).toMatchObject({ cancelled: 1 });
});

it('finds a key, header or field that was copied with spaces or quotes, or has them', async () => {
  const { bus, open } = await startShop();
  await bus.publish(Orders, { city: 'Bern' }, { key: 'k1', headers: { region: 'west' } });
  await bus.publish(Orders, { city: 'Graz' }, { key: '"k2"' });
  const page = await open('/messages?channel=orders');
  for (const [label, copied, key] of [
    ['Key', ' k1 ', 'k1'],
    ['Key', '"k2"', '"k2"'],
    ['Key', '"k1",', 'k1'],
    ['Payload field', ' city = "Graz" ', '"k2"'],
    ['Header', "region='west' ", 'k1'],
  ] as const) {
    await page.getByLabel(label, { exact: true }).fill(copied);
    await button(page, 'Search').click();
    await expectCells(page, /^"?k\d"?$/, key);
    await page.getByLabel(label, { exact: true }).fill('');
  }
});

it('finds the jobs and dead letters of a tenant that was copied with spaces or quotes', async () => {
  const { bus, open } = await startShop();
  bus.work(Mail, () => Promise.reject(new Reject('no mailbox')));
  for (const [at, tenant] of ['acme', 'globex', ' globex '].entries())
    await bus.enqueue(Mail, 1, { id: `j${at}`, key: `k${at}`, tenant });
  await until('all have failed', async () => (await bus.jobs(Mail).counts()).failed === 3, WAIT_MS);
  const [jobs, letters] = [await open('/queues/mail'), await open('/dead-letters?group=mail.workers')];
  const ids = jobs.getByRole('table', { name: 'Jobs' }).getByRole('link', { name: /^j\d$/ });
  for (const [at, copied] of [' acme ', '"globex",', '" globex "'].entries()) {
    await jobs.getByLabel('Tenant', { exact: true }).fill(copied);
    await button(jobs, 'Filter').click();
    await until(`only j${at} is listed`, async () => (await ids.allInnerTexts()).join() === `j${at}`, 10_000);
    await letters.getByLabel('Tenant').fill(copied);
    await expectCells(letters, /^k\d$/, `k${at}`);
  }
  // The field must show the name so that applying it again selects the same tenant.
  expect(await jobs.getByLabel('Tenant', { exact: true }).inputValue()).toBe('" globex "');
  await letters.getByLabel('Tenant').fill('');
  await letters.getByLabel('Search dead letters').fill('"k1"');
  await expectCells(letters, /^k\d$/, 'k1');

  await button(jobs, 'Pause a tenant').click();
  await jobs.getByLabel('Name', { exact: true }).fill(' "acme" ');
  await button(jobs, 'Pause tenant').click();
  await jobs.getByText('Paused the tenant').waitFor();
  expect(await bus.tenant(Mail, 'acme').status()).toMatchObject({ isPaused: true });
  await jobs.getByLabel('Open a job by id').fill('"j1"');
  await jobs.keyboard.press('Enter');
  await jobs.waitForURL('**/jobs/j1');
});

it('reopens an interval as it was typed, without rounding it', async () => {
  const { bus, open } = await startShop();
  const page = await open('/queues/mail');
  for (const [text, ms] of Object.entries({ 'every 2h': 2 * HOUR_MS, 'every 1d 1.5s': 24 * HOUR_MS + 1_500 })) {
    await bus.schedules(Mail).set('digest', { recurrence: every(ms), payload: 1 });
    await button(page, 'Edit').click();
    expect(await page.getByLabel('Recurrence').inputValue()).toBe(text);
    await button(page, 'Go back').click();
  }
});

it('explains an invalid recurrence in the words of the form', async () => {
  const { bus, open } = await startShop();
  await bus.schedules(Mail).set('digest', { recurrence: every(8_760 * HOUR_MS), payload: 1 });
  const page = await open('/queues/mail');
  await page.setViewportSize(PHONE);
  for (const [typed, advice] of [
    ['often', 'five or six cron fields'],
    ['0 25 * * *', 'five or six cron fields'],
    ['0 3 * * * Europe/Berln', 'an IANA time zone'],
    ['every 2 hours', 'such as “every 2h”'],
    ['every 500ms', 'from 1 second to 365 days'],
    ['0 3 ? * 2', 'write the weekday as a name'],
  ] as const) {
    await button(page, 'Edit').click();
    await page.getByLabel('Recurrence').fill(typed);
    await button(page, 'Save schedule').click();
    const error = await page.getByRole('dialog').getByRole('alert').innerText();
    expect(error).toContain(advice);
    expect(error).not.toMatch(/Cron[A-Z]|\(\)|cron\(|\d ms/);
    await button(page, 'Go back').click();
  }
});

it('saves the limits on Enter, unless nothing has changed', async () => {
  const { bus, open } = await startShop();
  await bus.enqueue(Mail, 1);
  const page = await open('/queues/mail');
  const saves: string[] = [];
  page.on('request', (request) => void (request.method() === 'POST' && saves.push(request.url())));
  await button(page, 'Set limits').click();
  const field = page.getByLabel('Concurrency in each process');
  await field.press('Enter');
  await field.fill('3');
  await field.press('Enter');
  await page.getByText('Concurrency: 3 in each process.').waitFor({ timeout: 15_000 });
  expect(saves).toHaveLength(1);
});

it('reports an invalid offset as invalid input', async () => {
  const { bus, open } = await startShop();
  await bus.subscribe(Orders, () => {}).ready();
  await Promise.all([bus.publish(Orders, { city: 'Bern' }), bus.enqueue(Mail, 1)]);
  const page = await open('/cluster?group=orders.shop');
  await button(page, 'Reset offsets…').click();
  await page.getByLabel('Move to').selectOption('offset');
  for (const typed of ['-1', '1.5']) {
    await page.getByLabel('Offset', { exact: true }).fill(typed);
    expect(await page.getByRole('alert').innerText()).toBe('Enter an integer of 0 or more.');
  }
  await page.getByLabel('Offset', { exact: true }).fill(' 0 ');
  await page.getByText('The group reads up to 1 message again.').waitFor();

  const jobs = await open('/queues/mail?offset=-1');
  expect(await jobs.getByRole('alert').innerText()).toMatch(/^The input is invalid\s+offset must be .* integer\.$/);
});

it('shows a call that appears after its page has reported that there is none', async () => {
  const { bus, open } = await startShop();
  const page = await open('/calls/stock');
  await page.getByText('There is no call named "stock"').waitFor();
  bus.respond(call('stock', { request: json<number>(), reply: json<number>() }), () => 5);
  await page.getByRole('table', { name: 'Services' }).getByText('shop').waitFor({ timeout: 15_000 });
  expect(await page.getByText('There is no call').count()).toBe(0);
});

it('shows long names in full on a phone', async () => {
  const { bus, open } = await startShop();
  const name = (end: string) => `billing.invoices.monthly-statements.${end}`;
  const Statements = queue(name('eu'), json<number>(), { tracked: true });
  bus.work(Statements, () => Promise.reject(new Reject('no mailbox')));
  await bus.enqueue(Statements, 1, { tenant: name('tenant'), key: name('key') });
  await bus.enqueue(Statements, 1, { tenant: name('tenant'), delayMs: HOUR_MS });
  await until('the job has failed', async () => (await bus.jobs(Statements).counts()).failed === 1, WAIT_MS);
  const paths = ['/', '/queues', `/queues/${name('eu')}`, '/dead-letters', '/messages', '/cluster'];
  const page = await open('/');
  await page.setViewportSize(PHONE);
  for (const path of [...paths, `/dead-letters?group=${name('eu')}.workers`]) {
    await page.goto(new URL(path, page.url()).href);
    const names = page.locator('td').getByText('monthly-statements');
    await names.first().waitFor();
    const cut = await names.evaluateAll((elements) =>
      elements
        .flatMap((each) => [each, each.parentElement!, each.closest('td')!])
        .filter((box) => box.scrollWidth > box.clientWidth + 1)
        .map((box) => box.textContent),
    );
    expect({ path, cut }).toEqual({ path, cut: [] });
  }
});
