import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess } from '@trunkline/test-support';
import { newPage, screenshot } from './harness.js';

const port = await freePort();
const origin = `http://127.0.0.1:${port}`;
let example: TestProcess;
beforeAll(async () => {
  example = await startProcess('scripts/example.mjs', ['progress'], { PORT: String(port) });
});
afterAll(() => example.kill());

it('shows the progress of a job, and every row once after a reload', async () => {
  const page = await newPage(origin);
  await page.goto(origin);
  await page.getByRole('button', { name: 'Start a report' }).click();
  await page.getByText('Row 3').waitFor();
  await page.reload();
  await page.getByText('running').waitFor();
  await page.waitForFunction('document.querySelector("progress").value > 0');
  await screenshot(page, 'progress-example');
  await page.getByText('completed').waitFor();
  expect({
    rows: (await page.locator('pre').innerText()).trim().split('\n'),
    percent: await page.getByRole('progressbar').getAttribute('value'),
  }).toEqual({ rows: Array.from({ length: 20 }, (_, index) => `Row ${index + 1}`), percent: '100' });
  await page.reload();
  await page.getByText('completed').waitFor();
  expect(await page.getByRole('progressbar').getAttribute('value')).toBe('100');
});

it('reports an unknown job', async () => {
  const page = await newPage(origin);
  await page.goto(`${origin}/?id=missing`);
  await page.locator('output:not(:empty)').waitFor();
  expect(await page.locator('output').innerText()).toContain('missing');
});

it('reports a job whose stream is rejected with an HTTP error', async () => {
  const page = await newPage(origin);
  await page.goto(`${origin}/?id=..`); // The browser resolves it to a path that has no route.
  await page.locator('output:not(:empty)').waitFor();
  expect(await page.locator('output').innerText()).toContain('cannot be watched');
});
