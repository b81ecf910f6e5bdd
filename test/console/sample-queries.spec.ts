import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import type { Locator, Page, Route } from 'playwright-core';
import { MARKUP, PHONE, demo, fetchJson, newPage, screenshot } from './harness.js';

async function open(): Promise<Page> {
  const page = await newPage(demo.queryUrl);
  await page.goto(demo.queryUrl);
  return page;
}

async function run(page: Page, sql: string): Promise<Locator> {
  await page.getByLabel('SQL').fill(sql);
  await page.getByRole('button', { name: 'Run' }).click();
  return page.getByRole('listitem').filter({ hasText: sql });
}

async function startAsOtherCaller(page: Page, count: number, name: string): Promise<void> {
  for (let index = 1; index <= count; index++) {
    await fetchJson(`${demo.queryUrl}/queries`, { sql: `SELECT ${index} AS ${name}`, caller: 'reports' });
  }
  await page.getByText(`SELECT ${count} AS ${name}`).waitFor();
}

it('pages through 120,000 rows, and shows the position', async () => {
  const page = await open();
  const job = await run(page, 'SELECT range + 1 AS position FROM range(120000)');
  await job.getByText('Rows 1 to 10 of 120,000').waitFor();
  for (const [name, first] of [
    ['Next', 11],
    ['Last', 119_991],
    ['Previous', 119_981],
    ['First', 1],
  ] as const) {
    await job.getByRole('button', { name }).click();
    await job.getByText(`Rows ${first.toLocaleString('en')} to`).waitFor();
    expect(await job.locator('td').allInnerTexts()).toEqual(Array.from({ length: 10 }, (_, n) => `${first + n}`));
  }
  expect(await job.getByRole('button', { name: 'Previous' }).isDisabled()).toBe(true);
  await screenshot(page, 'query-paging');
  await page.setViewportSize(PHONE);
  await screenshot(page, 'query-paging-phone');
});

it('sums amounts exactly', async () => {
  const job = await run(await open(), 'SELECT sum(amount), sum((amount * 100)::BIGINT) FROM orders');
  await job.getByRole('table').waitFor();
  const [sum, cents] = await job.locator('td').allInnerTexts();
  expect(sum).toBe(cents!.replace(/\d\d$/, '.$&').replace(/\.?0+$/, ''));
});

it('downloads an interval as the text that the page shows', async () => {
  const page = await open();
  const job = await run(page, "SELECT INTERVAL '14 months 3 days 04:05:06.5' AS wait");
  const shown = await job.locator('td').innerText();
  const [download] = await Promise.all([page.waitForEvent('download'), job.getByRole('link', { name: 'CSV' }).click()]);
  expect(await text(await download.createReadStream())).toBe(`wait\r\n${shown}\r\n`);
});

it("keeps the user's query and the scroll position of its table while other callers run theirs", async () => {
  const page = await open();
  const job = await run(page, "SELECT repeat('wide ', 500) AS mine");
  await job.getByRole('table').waitFor();
  await job.locator('.rows').evaluate((box) => box.scrollTo(300, 0));
  await startAsOtherCaller(page, 1, 'one_more');
  expect(await job.locator('.rows').evaluate((box) => box.scrollLeft)).toBe(300);
  await startAsOtherCaller(page, 55, 'many_more');
  await page.reload();
  await job.getByRole('button', { name: 'Rows' }).click();
  await job.getByRole('table').waitFor();
});

it.each(['Run', 'Short query'])('starts one job on a double click on "%s"', async (name) => {
  const page = await open();
  let posts = 0;
  page.on('request', (request) => void (posts += Number(request.method() === 'POST')));
  await page.getByRole('button', { name }).dblclick({ delay: 150 });
  await page.getByRole('table').first().waitFor();
  expect(posts).toBe(1);
});

it('opens one table on a double click on "Rows"', async () => {
  const page = await open();
  const job = await run(page, "SELECT 'opened once'");
  await job.getByRole('table').waitFor();
  await page.reload();
  let requests = 0;
  page.on('request', (request) => void (requests += Number(request.url().includes('/table?'))));
  await job.getByRole('button', { name: 'Rows' }).dblclick();
  await job.getByRole('table').waitFor();
  expect(requests).toBe(1);
});

it('shows an error of Run on the screen', async () => {
  const page = await open();
  await page.setViewportSize({ width: PHONE.width, height: 300 });
  await run(page, `SELECT '${'x'.repeat(10_000)}'`);
  const { y, height } = (await page.getByRole('alert').filter({ hasText: 'sql must be' }).boundingBox())!;
  expect({ isBelowTop: y >= 0, isAboveBottom: y + height <= 301 }).toEqual({ isBelowTop: true, isAboveBottom: true });
});

it('keeps the line breaks of an SQL error', async () => {
  const page = await open();
  const job = await run(page, `SELECT missing_column, $$${MARKUP}$$ FROM orders`);
  expect(await job.getByText('Binder Error').innerText()).toMatch(/\nLINE 1: SELECT missing_column.*\n {15}\^/);
  await screenshot(page, 'query-error');
});

it('runs the query of one browser while the slow query of another is running', async () => {
  const slow = await run(await open(), 'SELECT sum(hash(range) % 5) FROM range(1000000000000)');
  await slow.locator('.RUNNING').waitFor();
  try {
    const quick = await run(await open(), 'SELECT 42 AS other_browser');
    await quick.getByRole('cell', { name: '42' }).waitFor({ timeout: 15_000 });
    expect(await slow.locator('.tag').innerText()).toBe('running');
  } finally {
    await slow.getByRole('button', { name: 'Cancel' }).click();
    await slow.locator('.CANCELLED').waitFor();
  }
});

it('keeps the table of a new query when an older response arrives late', async () => {
  const page = await newPage(demo.queryUrl);
  const [asked, delivered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const respondLate = async (route: Route) => {
    const response = await route.fetch();
    asked.resolve();
    await sleep(6_000); // Long enough for the query to finish, and for later polls to overtake this one.
    delivered.resolve(route.fulfill({ response }));
  };
  // The page looks up each of its earlier queries that the list of the latest ones lacks.
  await page.addInitScript(`localStorage.setItem('queries', '["earlier"]')`);
  await page.route(`${demo.queryUrl}/queries/earlier`, respondLate, { times: 1 });
  await page.goto(demo.queryUrl);
  await asked.promise;
  const job = await run(page, "SELECT 'overtaken'");
  await delivered.promise;
  await startAsOtherCaller(page, 1, 'after_the_late_response');
  await job.getByRole('cell', { name: 'overtaken', exact: true }).waitFor({ timeout: 5_000 });
});

it('shows a sum of floating-point amounts without its rounding error, and downloads every digit', async () => {
  const page = await open();
  const job = await run(page, 'SELECT 0.1::DOUBLE + 0.2 AS total');
  expect(await job.locator('td').innerText()).toBe('0.3');
  const [download] = await Promise.all([page.waitForEvent('download'), job.getByRole('link', { name: 'CSV' }).click()]);
  expect(await text(await download.createReadStream())).toBe('total\r\n0.30000000000000004\r\n');
});
