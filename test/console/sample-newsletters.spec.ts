import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { Page } from 'playwright-core';
import { type TestProcess, freePort, startProcess, until } from '@trunkline/test-support';
import { PHONE, fetchJson, newPage, screenshot } from './harness.js';

// These tests restart the demo and count its inbox, so they have a demo of their own, without traffic.
const dir = mkdtempSync(join(tmpdir(), 'trunkline-samples-'));
const listPath = join(dir, 'readers.csv');
const settings: Record<string, string> = { TRUNKLINE_DATA_DIR: dir, CONSOLE_PORT: '0', DEMO_TRAFFIC: '0' };
const url = (service: string) => `http://127.0.0.1:${settings[`${service}_PORT`]}`;
let demo: TestProcess;

async function start(more = {}) {
  demo = await startProcess('apps/demo/dist/main.js', [], { ...settings, QUERY_ROWS: '1000', ...more });
}

beforeAll(async () => {
  for (const name of ['TRUNKLINE', 'EMAIL', 'QUERY', 'INBOX']) settings[`${name}_PORT`] = String(await freePort());
  await start();
});
afterAll(async () => {
  await demo.stop();
  rmSync(dir, { recursive: true, force: true });
});

/** Each reader has a domain of their own, so no rate limit applies. */
const readers = (count: number, id: string) => Array.from({ length: count }, (_, n) => `${id}@d${n}.example`);
const inbox = async (id: string) =>
  (await fetchJson<{ to: string; subject: string; text: string }[]>(`${url('INBOX')}/mails`)).filter(
    (mail) => mail.subject === id,
  );
const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

async function fillList(id: string, addresses: readonly string[]): Promise<Page> {
  const page = await newPage(url('EMAIL'));
  await page.goto(url('EMAIL'));
  writeFileSync(listPath, ['email', ...addresses].join('\n'));
  await page.getByLabel('CSV file').setInputFiles(listPath);
  await page.getByLabel('one e-mail per reader').fill(id);
  await page.getByLabel('Subject').fill(id);
  return page;
}

async function unsubscribeLink(to: string): Promise<string> {
  await fetchJson(`${url('EMAIL')}/newsletters`, { subject: to, text: 'Hello', recipients: [to] });
  const { text } = await until('the newsletter arrives', async () => (await inbox(to))[0]);
  return /Unsubscribe: (\S+)/.exec(text)![1]!;
}

it('previews the readers who would get an e-mail, and says why the others are left out', async () => {
  await fetch(await unsubscribeLink('left@example.com'), { method: 'POST' });
  await until('the address is listed', async () =>
    JSON.stringify(await fetchJson(`${url('EMAIL')}/suppressions`)).includes('left@'),
  );
  const list = readers(20, 'preview');
  const page = await fillList('preview', ['left@example.com', ...list, list[0]!.toUpperCase(), list[5]!]);
  await click(page, 'Preview');
  await page.getByText('Rows: 20 to send, 2 repeated, 1 suppressed after an unsubscribe or a bounce.').waitFor();
  expect(await page.locator('#mail').innerText()).toContain(`To: ${list[0]}`);
  await screenshot(page, 'email-left-out');
  await click(page, 'Send');
  await page.getByText('New e-mails: 20. Rows: 20 queued, 2 repeated, 1 suppressed after').waitFor({ timeout: 10_000 });
});

it('explains a cut unsubscribe link on a page', async () => {
  const link = await unsubscribeLink('cut@example.com');
  const page = await newPage(url('EMAIL'));
  expect((await page.goto(link.slice(0, -12)))!.status()).toBe(403);
  await page.getByRole('heading', { name: 'You are not unsubscribed yet' }).waitFor();
  await page.getByText('link is invalid or incomplete').waitFor();
  await screenshot(page, 'unsubscribe-cut');
});

it('advises choosing the list again after it was edited', async () => {
  const page = await fillList('edited', readers(1, 'edited'));
  await click(page, 'Preview');
  await page.getByText('Preview: nothing was queued').waitFor();
  writeFileSync(listPath, ['email', ...readers(2, 'edited')].join('\n'));
  await click(page, 'Send');
  await page.getByText('readers.csv was changed or moved after you chose it; choose it again').waitFor();
  await page.getByLabel('CSV file').setInputFiles(listPath);
  await click(page, 'Send');
  await page.getByText('New e-mails: 2.').waitFor();
});

it('counts as sent exactly the e-mails of a cancelled newsletter that are in the inbox', async () => {
  const page = await fillList('cancelled', readers(990, 'cancelled'));
  await click(page, 'Send');
  await page.getByText('New e-mails: 990.').waitFor();
  await click(page, 'Cancel cancelled');
  const counts = await page.getByText(/Cancelled: [\d,]+ sent, 0 waiting/).innerText();
  await unsubscribeLink('later@example.com'); // An e-mail that was in flight has arrived before this one.
  const { length } = await inbox('cancelled');
  expect(counts).toContain(`${length} sent, 0 waiting, 0 failed, ${990 - length} left out`);
});

it('ends a running upload when its newsletter is cancelled', async () => {
  const page = await fillList('stopped', readers(60_000, 'stopped'));
  await click(page, 'Send');
  await click(page, 'Cancel stopped');
  await page.getByRole('alert').filter({ hasText: 'was cancelled while its list' }).waitFor({ timeout: 10_000 });
  expect(await page.getByRole('button', { name: 'Send', exact: true }).isEnabled()).toBe(true);
  await page
    .locator('#steps li')
    .filter({ hasText: /cancelled.*Newsletter stopped.*\d+ e-mails/ })
    .waitFor();
  await click(page, 'Preview');
  await page.getByRole('alert').filter({ hasText: 'stopped was cancelled; use another id' }).waitFor();
});

it('hides the error of a lost connection once the service is back', async () => {
  const email = await fillList('offline', readers(1, 'offline'));
  const query = await newPage(url('QUERY'));
  await query.goto(url('QUERY'));
  await query.getByLabel('SQL').fill('SELECT 1');
  await demo.stop();
  await click(email, 'Preview');
  await click(query, 'Run');
  const alerts = [email, query].map((page) => page.getByRole('alert').filter({ hasText: 'Failed to fetch' }));
  for (const alert of alerts) await alert.waitFor();
  await start();
  for (const alert of alerts) await alert.waitFor({ state: 'hidden', timeout: 15_000 });
});

it('keeps the inbox across a restart during a newsletter, and its links can be clicked', async () => {
  const recipients = readers(900, 'restart');
  await fetchJson(`${url('EMAIL')}/newsletters`, { id: 'restart', subject: 'restart', text: 'Hello', recipients });
  await until('some have arrived', async () => (await inbox('restart')).length > 0);
  await demo.stop();
  await start();
  const page = await newPage(url('EMAIL'), url('INBOX'));
  await page.goto(url('EMAIL'));
  await page.getByText('900 sent, 0 waiting').waitFor();
  expect(new Set((await inbox('restart')).map(({ to }) => to))).toEqual(new Set(recipients));
  await page.goto(url('INBOX'));
  await page.setViewportSize(PHONE);
  await page.getByLabel('Search').fill('Restart@d1');
  await click(page, 'Search');
  await page.waitForURL(/q=Restart/);
  const lines: string[] = [];
  for (const older = page.getByRole('link', { name: 'Older' }).first(); ; await older.click()) {
    await page
      .getByText(`E-mails ${lines.length + 1} to`)
      .first()
      .waitFor();
    await page.waitForLoadState();
    lines.push(...(await page.getByRole('article').getByText(/^to /).allTextContents()));
    if ((await older.count()) === 0) break;
  }
  expect(new Set(lines.map((line) => line.split(' ')[1]))).toEqual(
    new Set(recipients.filter((to) => to.startsWith('restart@d1'))),
  );
  await page.getByRole('link', { name: 'Newer' }).first().click();
  await screenshot(page, 'inbox-phone');
  await page.locator('a[href*="/unsubscribe?"]').first().click();
  await click(page, 'Unsubscribe');
  await page.getByRole('heading', { name: 'Unsubscribed' }).waitFor();
});

it('runs the next query within the grace period after a restart during a slow one', async () => {
  const page = await newPage(url('QUERY'));
  await page.goto(url('QUERY'));
  await page.getByLabel('SQL').fill('SELECT sum(hash(range) % 7) FROM range(1000000000000)');
  await click(page, 'Run');
  await page.locator('#jobs .RUNNING').waitFor();
  await demo.stop();
  await start();
  await page.locator('#jobs').getByRole('button', { name: 'Cancel' }).click();
  await page.getByLabel('SQL').fill("SELECT 'next'");
  await click(page, 'Run');
  await page.getByRole('cell', { name: 'next', exact: true }).waitFor({ timeout: 10_000 });
});

it('lists the table of a new file after a restart, without a reload', async () => {
  const page = await newPage(url('QUERY'));
  await page.goto(url('QUERY'));
  await page.getByRole('button', { name: 'orders' }).waitFor();
  const folder = join(dir, 'files');
  mkdirSync(folder);
  writeFileSync(join(folder, 'sales.csv'), 'item,amount\nbell,10.10\nanvil,5.5\n');
  await demo.stop();
  await start({ QUERY_FILES: folder });
  await page.getByText('item VARCHAR, amount DECIMAL(24,6)').waitFor({ timeout: 10_000 });
  expect(await page.locator('#tables').innerText()).not.toContain('Warning');
});

it('calls an interrupted upload incomplete, and advises the same id', async () => {
  const list = Array.from({ length: 20_000 }, (_, n) => `reader-${n}@interrupted.example`);
  const page = await fillList('interrupted', list);
  await click(page, 'Send');
  await until('it has started', async () => (await fetch(`${url('EMAIL')}/newsletters/interrupted`)).ok);
  await demo.stop();
  await page.getByRole('alert').filter({ hasText: 'again with the same id' }).waitFor();
  await start();
  await page.getByText(/Incomplete: [\d,]+ sent/).waitFor();
  expect(await page.getByRole('progressbar').count()).toBe(0);
  await click(page, 'Preview');
  await page.getByText(/Rows: [\d,]+ to send, [\d,]+ already queued with this id/).waitFor();
  expect(await page.locator('#warnings').innerText()).toMatch(/is incomplete.*again with the same id/);
  await screenshot(page, 'email-incomplete');
});
