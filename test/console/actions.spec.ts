import { setTimeout } from 'node:timers/promises';
import { afterEach, expect, it } from '@jest/globals';
import { Reject, SlowDown, every, json, limit, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import type { Locator, Page } from 'playwright-core';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { PHONE, button, openConsole, screenshot } from './harness.js';

const YEAR_MS = 31_536_000_000;
const Mail = queue('mail', json<number>(), { tracked: true });
const Orders = topic('orders', json<number>(), { partitions: 1 });

const resources = new Resources();
afterEach(() => resources.close());

/** A service on an engine of its own, and a function that opens the console of that engine. */
async function startShop() {
  const engine = memory();
  const { loginUrl } = await resources.console(engine);
  const bus = resources.service('shop', engine);
  await bus.start();
  return { bus, open: (path: string) => openConsole(path, loginUrl) };
}

/** Holds the page's requests to `path` until the returned function is called. With `isLost`, they then fail. */
async function hold(page: Page, path: string, isLost = false) {
  const released = Promise.withResolvers<void>();
  await page.route(`**${path}`, (route) => released.promise.then(() => (isLost ? route.abort() : route.continue())));
  return released.resolve;
}

it.each([
  ['Go back', (page: Page) => button(page, 'Go back').click()],
  ['Escape', (page: Page) => page.keyboard.press('Escape')],
])('reports a redrive and refreshes the list after %s has closed its dialog', async (_, close) => {
  const { bus, open } = await startShop();
  let isBroken = true;
  bus.work(Mail, () => (isBroken ? Promise.reject(new Reject('no mailbox')) : undefined));
  for (const job of [1, 2, 3]) await bus.enqueue(Mail, job);
  await until('all have failed', async () => (await bus.jobs(Mail).counts()).failed === 3, WAIT_MS);
  isBroken = false;
  const page = await open('/dead-letters?group=mail.workers');
  const release = await hold(page, '/dead-letters/redrive');
  await button(page, 'Redrive 3…').click();
  await button(page, 'Redrive 3 dead letters').click();
  await close(page);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  release();
  await page.getByText('Redrove 3 dead letters').waitFor();
  await page.getByText('No open dead letters').waitFor();
  await screenshot(page, 'redrive-closed');
});

it.each([
  ['/queues/mail/pause', ['Pause', 'Pause']],
  ['/queues/mail/limits', ['Set limits', 'Save limits']],
])('reports the failure of %s after its dialog was closed', async (path, [opener, confirm]) => {
  const { bus, open } = await startShop();
  await bus.work(Mail, () => {}).ready();
  const page = await open('/queues/mail');
  const release = await hold(page, path, true);
  await button(page, opener!).click();
  if (opener === 'Set limits') await page.getByLabel('Concurrency in each process').fill('2');
  await button(page.getByRole('dialog'), confirm!).click();
  await button(page, 'Go back').click();
  release();
  await page.getByRole('alert').getByText('is not responding').waitFor();
});

it('leads from the warning about a paused subscriber to its badge and its Resume button', async () => {
  const { bus, open } = await startShop();
  const handled: number[] = [];
  await bus.subscribe(Orders, (order) => void handled.push(order)).ready();
  await bus.group(Orders, 'shop').pause();
  const page = await open('/');
  await page.getByRole('listitem').filter({ hasText: 'is paused' }).getByRole('link').click();
  const drawer = page.getByRole('dialog', { name: 'orders.shop' });
  await drawer.getByText('Paused', { exact: true }).waitFor();
  await page.getByRole('table', { name: 'Groups' }).getByText('Paused').waitFor();
  await screenshot(page, 'group-paused');
  await bus.publish(Orders, 1);
  await button(drawer, 'Resume').click();
  await until('the event is handled', () => handled.length === 1, WAIT_MS);
  await drawer.getByText('Paused', { exact: true }).waitFor({ state: 'detached' });
  expect(await button(drawer, 'Resume').count()).toBe(0);
});

it("shows a customer's hold in a form, and ends it", async () => {
  const { bus, open } = await startShop();
  const Crm = limit('crm');
  const rate = { limit: Crm, by: ({ tenant }: { tenant?: string | undefined }) => tenant ?? '' };
  bus.work(Mail, () => Promise.reject(new SlowDown(3_600_000)), { rate });
  await bus.enqueue(Mail, 1, { tenant: '<b>acme</b>' });
  const page = await open('/queues/mail');
  await page.getByText('trunkline queues hold --end crm "<b>acme</b>"').first().waitFor();
  await button(page, 'End a hold').click();
  const dialog = page.getByRole('dialog', { name: 'Hold of the limit crm' });
  await dialog.getByText('There is no hold without a name.').waitFor();
  expect(await button(dialog, 'End hold').isDisabled()).toBe(true);
  await dialog.getByLabel('Name').fill('<b>acme</b>');
  await dialog.getByText('Held until').waitFor();
  await screenshot(page, 'limit-hold');
  await bus.group(Mail).pause();
  await button(dialog, 'End hold').click();
  await page.getByText('Ended the hold').waitFor();
  expect(await bus.hold(Crm, '<b>acme</b>').untilMs()).toBeUndefined();
});

it("resumes a paused queue from its group's drawer", async () => {
  const { bus, open } = await startShop();
  await bus.work(Mail, () => {}).ready();
  await bus.group(Mail).pause();
  const page = await open('/cluster?group=mail.workers');
  await button(page, 'Resume').click();
  await page.getByText('Resumed mail.workers').waitFor();
  expect(await bus.group(Mail).isPaused()).toBe(false);
});

it("gives a problem's text most of a phone's width", async () => {
  const { bus, open } = await startShop();
  await bus.enqueue(Mail, 1);
  const page = await open('/');
  await page.setViewportSize(PHONE);
  const problem = page.getByRole('listitem').filter({ hasText: 'has no workers' });
  const widthOf = async (element: Locator) => (await element.boundingBox())!.width;
  expect((await widthOf(problem.locator('p'))) / (await widthOf(problem))).toBeGreaterThan(0.7);
  await screenshot(page, 'problem-phone');
});

it('names an invalid limit by the label of its field', async () => {
  const { bus, open } = await startShop();
  await bus.enqueue(Mail, 1, { tenant: 'acme' });
  const page = await open('/queues/mail');
  const expectError = async (label: string, value: string, error: string) => {
    await page.getByLabel(label, { exact: true }).fill(value);
    await button(page, 'Save limits').click();
    await page.getByRole('dialog').getByText(error, { exact: true }).waitFor();
    await screenshot(page, 'invalid-limit');
    await page.getByLabel(label, { exact: true }).fill('');
  };
  await button(page, 'Set limits').click();
  const label = 'Concurrency in all processes';
  await expectError(label, 'two', `“${label}” must be an integer from 1 to 100000.`);
  await expectError('Rate: jobs', '5', '“Rate: per milliseconds” must be an integer from 1 to 86400000.');
  await expectError('Tenant rate: jobs', '0', '“Tenant rate: jobs” must be an integer from 1 to 100000.');
  await button(page, 'Go back').click();
  await button(page, 'Limits').click();
  await expectError('Rate: jobs', '5', 'A rate needs both “Rate: jobs” and “Per milliseconds”.');
});

it('takes an interval as the list of schedules writes it', async () => {
  const { bus, open } = await startShop();
  await bus.schedules(Mail).set('digest', { recurrence: every(YEAR_MS), payload: 1 });
  const page = await open('/queues/mail');
  const intervals = { '1m': 60_000, '2.5 s': 2_500, '3m 20s': 200_000, '3d 4h': 273_600_000 };
  for (const [text, ms] of Object.entries(intervals)) {
    await button(page, 'Edit').click();
    await page.getByLabel('Recurrence').fill(`every ${text}`);
    await button(page, 'Save schedule').click();
    await page.getByRole('cell', { name: `every ${text}`, exact: true }).waitFor();
    expect(await bus.schedules(Mail).get('digest')).toMatchObject({ recurrence: `every ${ms} ms` });
  }
});

it('acts once on a double click, and keeps a dialog open that a double click has opened', async () => {
  const { bus, open } = await startShop();
  await bus.schedules(Mail).set('digest', { recurrence: every(YEAR_MS), payload: 1 });
  const page = await open('/queues/mail');
  await button(page, 'Run now').dblclick({ delay: 50 });
  await button(page, 'Run schedule').dblclick();
  await page.getByText('Enqueued a run').first().waitFor();

  // The first request of a slow double click has finished before the second click.
  const form = await open('/messages?channel=mail');
  await form.getByRole('button', { name: /^Send/ }).click();
  await form.getByRole('dialog').getByLabel('Payload').fill('2');
  await button(form, 'Enqueue').click();
  await form
    .getByRole('dialog')
    .getByText(/^Enqueued/)
    .waitFor();
  await button(form, 'Enqueue').hover();
  await form.mouse.down({ clickCount: 2 });
  await form.mouse.up({ clickCount: 2 });
  await setTimeout(500);
  expect(await bus.jobs(Mail).counts()).toMatchObject({ waiting: 2 });
});
