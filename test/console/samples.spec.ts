import { text } from 'node:stream/consumers';
import { expect, it } from '@jest/globals';
import type { Locator, Page } from 'playwright-core';
import { until } from '@trunkline/test-support';
import { accessibilityViolations } from './accessibility.js';
import { MARKUP, PHONE, demo, fetchJson, newPage, screenshot } from './harness.js';

/** What a browser shows of a page on a screen of 1366 by 768. */
const LAPTOP = { width: 1366, height: 650 };

async function isInView(locator: Locator): Promise<boolean> {
  const { y, height } = (await locator.boundingBox())!;
  return y >= 0 && Math.floor(y + height) <= LAPTOP.height;
}

it('places an order in one click on a laptop, and shows the activity without scrolling', async () => {
  const page = await newPage(demo.emailUrl);
  await page.setViewportSize(LAPTOP);
  await page.goto(demo.emailUrl);
  const button = page.getByRole('button', { name: 'Place an order' });
  expect(await isInView(button)).toBe(true);
  await button.click();
  await page.locator('#steps').getByText('you@example.com').first().waitFor();
  expect(await isInView(page.getByRole('heading', { name: 'Activity' }))).toBe(true);
  await screenshot(page, 'email-laptop');
});

it.each([
  ['Run', 'anvil'],
  ['Short query', 'JP'],
])('shows the rows of a query on a laptop after one click on "%s"', async (name, cell) => {
  const page = await newPage(demo.queryUrl);
  await page.setViewportSize(LAPTOP);
  await page.goto(demo.queryUrl);
  await page.getByRole('button', { name }).click();
  await page.getByRole('cell', { name: cell }).waitFor();
  expect(await isInView(page.getByRole('table'))).toBe(true);
  await screenshot(page, `query-laptop-${cell}`);
});

it.each([PHONE.width, 320])('keeps large counters inside their boxes at a width of %i', async (width) => {
  const page = await newPage(demo.emailUrl);
  const counts = { waiting: 88_888, sent: 1_000_000, retried: 0, died: 20_000, leftOut: 300_000 };
  const body = `data: ${JSON.stringify({ ...counts, awaySinceMs: null, listVersion: 0, steps: [] })}\n\n`;
  await page.route(`${demo.emailUrl}/live`, (route) => route.fulfill({ contentType: 'text/event-stream', body }));
  await page.setViewportSize({ ...PHONE, width });
  await page.goto(demo.emailUrl);
  await page.getByText('1,000,000').waitFor();
  const overflows = await page
    .locator('html, .numbers b')
    .evaluateAll((nodes) => nodes.map((node) => node.scrollWidth - node.clientWidth));
  expect(overflows).toEqual([0, 0, 0, 0, 0, 0]);
  await screenshot(page, `email-counters-${width}`);
});

it('shows no counter as zero before the service has reported it', async () => {
  const page = await newPage(demo.emailUrl);
  await page.route(`${demo.emailUrl}/live`, (route) => route.abort());
  await page.goto(demo.emailUrl);
  await page.getByText('Lost the connection').waitFor();
  expect(await page.locator('.numbers b').allInnerTexts()).toEqual(['–', '–', '–', '–', '–']);
});

it('says why a dead letter remains after a redrive', async () => {
  const page = await newPage(demo.emailUrl);
  const newest = [{ to: 'ada@example.com', reason: 'SMTP 554 rejected', attempts: 1, diedAtMs: 0 }];
  await page.route(`${demo.emailUrl}/dead-letters`, (route) => route.fulfill({ json: { count: 1, newest } }));
  await page.route(`${demo.emailUrl}/dead-letters/redrive`, (route) => route.fulfill({ json: { redriven: 0 } }));
  await page.goto(demo.emailUrl);
  await page.getByRole('button', { name: 'Redrive all' }).click();
  await page.getByText('A redrive skips the e-mails of a cancelled newsletter').waitFor();
});

it('shows a newsletter in the inbox, and unsubscribes through its link', async () => {
  const to = "leaving&lt'@example.com";
  await fetchJson(`${demo.emailUrl}/newsletters`, { subject: 'Last issue', text: 'Goodbye.', recipients: [to] });
  const isDelivered = async () => JSON.stringify(await fetchJson(`${demo.inboxUrl}/mails`)).includes(to);
  await until('the newsletter arrives', isDelivered, 60_000);
  const inbox = await newPage(demo.inboxUrl);
  await inbox.goto(`${demo.inboxUrl}/?q=leaving`);
  const mail = await inbox.getByRole('article').filter({ hasText: to }).innerText();
  const link = new URL(/Unsubscribe: (\S+)/.exec(mail)![1]!);
  const page = await newPage(link.origin);
  await page.goto(link.href);
  await page.setViewportSize(PHONE);
  expect(await page.getByRole('main').innerText()).toContain(to);
  await screenshot(page, 'unsubscribe');
  await page.getByRole('button', { name: 'Unsubscribe' }).click();
  await page.getByRole('heading', { name: 'Unsubscribed' }).waitFor();
  expect(await page.getByRole('main').innerText()).toContain(to);
});

/** Opens the e-mail page, and fills in its form with a list in Windows-1252. */
async function fillList(id: string, lines: readonly string[]): Promise<Page> {
  const page = await newPage(demo.emailUrl);
  await page.goto(demo.emailUrl);
  const buffer = Buffer.from(lines.join('\r\n'), 'latin1');
  await page.getByLabel('CSV file').setInputFiles({ name: 'readers.csv', mimeType: 'text/csv', buffer });
  await page.getByLabel('Encoding').fill('windows-1252');
  await page.getByLabel('one e-mail per reader').fill(id);
  await page.getByLabel('Subject').fill(`News for {{name}} ${MARKUP}`);
  return page;
}

it('uploads a list, shows its bad rows as text, and cancels the newsletter after a reload', async () => {
  const rows = Array.from({ length: 5_000 }, (_, index) => `reader-${index}@list.example;Zoë`);
  const page = await fillList('uploaded', ['Email;Name', `x${MARKUP};Eve`, ...rows]);
  await page.getByRole('button', { name: 'Send', exact: true }).click();
  await page.getByText('New e-mails: 5,000. Rows: 5,000 queued, 1 rejected').waitFor();
  expect(await page.locator('#badRows').innerText()).toMatch(/line 2[^]*<img/);
  await page.getByText('News for Zoë').first().waitFor();
  await page.getByText('Only the last 100 e-mails of each outcome are counted here.').waitFor();
  await page.getByRole('progressbar', { name: 'Progress of uploaded' }).waitFor();
  await screenshot(page, 'email-sample');
  await page.reload();
  await page.getByRole('button', { name: 'Cancel uploaded' }).click();
  await page.getByText(/Cancelled: [\d,]+ sent, 0 waiting/).waitFor();
});

it('previews a list on a phone without queueing it, and says when a newsletter reuses an id', async () => {
  const page = await fillList('twice', ['Email;Name;Status', 'a@twice.example;Al;cleaned', 'b@twice.example;Zoë;']);
  await page.setViewportSize(PHONE);
  await page.getByRole('button', { name: 'Preview' }).click();
  await page.getByText('Rows: 1 to send, 1 unsubscribed or bounced (read from Status)').waitFor();
  expect(await page.locator('#mail').innerText()).toContain(`To: b@twice.example\nSubject: News for Zoë ${MARKUP}`);
  expect((await fetch(`${demo.emailUrl}/newsletters/twice`)).status).toBe(404);
  expect(await page.locator('html').evaluate((root) => root.scrollWidth)).toBe(PHONE.width);
  await screenshot(page, 'email-preview');
  for (const result of ['New e-mails: 1.', '1 e-mail was skipped as repeated']) {
    await page.getByRole('button', { name: 'Send', exact: true }).click();
    await page.getByText(result).waitFor();
  }
});

it.each([
  ['emailUrl', '/suppressions', { count: 0, newest: [] }, 'No address has bounced'],
  ['queryUrl', '/queries', [], 'No queries yet'],
] as const)('shows an empty list of %s%s accessibly', async (service, path, json, notice) => {
  const page = await newPage(demo[service]);
  // The demo's own traffic fills these lists.
  await page.route(demo[service] + path, (route) => route.fulfill({ json }));
  await page.goto(demo[service]);
  await page.getByText(notice).waitFor();
  expect(await accessibilityViolations(page)).toEqual([]);
});

it('queries a listed table, and downloads the result as CSV', async () => {
  const page = await newPage(demo.queryUrl);
  await page.goto(demo.queryUrl);
  await page.getByRole('button', { name: 'orders' }).click();
  const sql = `${await page.getByLabel('SQL').inputValue()} LIMIT 2`;
  await page.getByLabel('SQL').fill(sql);
  await page.getByRole('button', { name: 'Run' }).click();
  const link = page.getByRole('listitem').filter({ hasText: sql }).getByRole('link', { name: 'CSV' });
  const [download] = await Promise.all([page.waitForEvent('download'), link.click()]);
  expect(await text(await download.createReadStream())).toMatch(/^order_id,placed_at.*\r\n0,.*\r\n1,.*\r\n$/);
  await screenshot(page, 'query-sample');
});

it.each([1360, 600, PHONE.width, 320])('shows the whole example query at a width of %i', async (width) => {
  const page = await newPage(demo.queryUrl);
  await page.setViewportSize({ ...PHONE, width });
  await page.goto(demo.queryUrl);
  const hidden = await page
    .getByLabel('SQL')
    .evaluate((field) => ({ x: field.scrollWidth - field.clientWidth, y: field.scrollHeight - field.clientHeight }));
  expect(hidden).toEqual({ x: 0, y: 0 });
  await screenshot(page, `query-${width}`);
});

it('shows intervals as SQL writes them', async () => {
  const page = await newPage(demo.queryUrl);
  await page.goto(demo.queryUrl);
  const intervals = ['1 year 2 months 3 days 04:05:06.5', '-100:00:10', '1 day', '00:00:00'];
  const sql = `SELECT ${intervals.map((interval) => `INTERVAL '${interval}'`).join(', ')}`;
  await page.getByLabel('SQL').fill(sql);
  await page.getByRole('button', { name: 'Run' }).click();
  const job = page.getByRole('listitem').filter({ hasText: sql });
  await job.getByRole('table').waitFor();
  expect(await job.locator('td').allInnerTexts()).toEqual(intervals);
});

it('runs a query on Enter, and starts a new line on Shift+Enter', async () => {
  const page = await newPage(demo.queryUrl);
  await page.goto(demo.queryUrl);
  const field = page.getByLabel('SQL');
  await field.fill('SELECT');
  for (const key of ['Shift+Enter', '7']) await field.press(key);
  const posted = page.waitForRequest((request) => request.method() === 'POST');
  await field.press('Enter');
  expect((await posted).postDataJSON()).toMatchObject({ sql: 'SELECT\n7' });
});
