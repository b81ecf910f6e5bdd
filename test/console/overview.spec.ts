import { afterAll, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import type { Page } from 'playwright-core';
import { announce, announcedHandler, announcement, outcomes } from '../../libs/console/test/announcements.js';
import { Resources } from '../../libs/console/test/overview-scenario.js';
import { MARKUP, openConsole, placeOrder, screenshot } from './harness.js';

const WAIT_MS = 40_000;

const resources = new Resources();
afterAll(() => resources.close());

const node = (page: Page, name: string) => page.getByRole('region', { name: 'Map' }).getByTitle(name, { exact: true });
const positions = (page: Page) =>
  page.locator('.react-flow__node').evaluateAll((nodes) => nodes.map((each) => each.getAttribute('style')));

it('lists the contracts of the demo, and leads from a call to its charts and to the service that responds', async () => {
  await placeOrder('overview-1');
  const page = await openConsole('/');
  await page.getByRole('table', { name: 'Queues' }).getByRole('link', { name: 'email.send' }).waitFor();
  await page.setViewportSize({ width: 420, height: 860 });
  const unread = page.getByRole('row').filter({ hasText: 'no subscribers' }).getByRole('link', { name: 'email.sent' });
  expect(await unread.evaluate((link) => link.scrollWidth - link.clientWidth)).toBe(0); // The badge must not hide the name.
  await page.setViewportSize({ width: 1360, height: 860 });
  const internal = page.getByRole('link', { name: 'trunkline.announcements' });
  await page.getByLabel('Filter by name').fill('announce');
  await page.getByText('No topics match the filter.').waitFor();
  await page.getByLabel('Show internal topics').check();
  await internal.waitFor();
  expect(new URL(page.url()).search).toBe('?q=announce&internal=1');

  await page.getByLabel('Filter by name').fill('');
  await page.getByRole('table', { name: 'Calls' }).getByRole('link', { name: 'query.run' }).click();
  await page.getByRole('img', { name: 'Latency distribution' }).locator('canvas').waitFor();
  expect(await page.getByRole('group', { name: 'Median latency' }).textContent()).toMatch(/\d m?s/);
  await screenshot(page, 'call');

  await page
    .getByRole('row', { name: /responder/ })
    .getByRole('link')
    .click();
  await page.getByRole('region', { name: 'Handlers' }).getByText('respond query.run').waitFor();
  await page.getByRole('region', { name: 'Settings' }).getByText('concurrency').waitFor();
  expect(await node(page, 'query').getAttribute('aria-pressed')).toBe('true');
  await screenshot(page, 'map-service');
});

/** Thirty services. Each publishes a topic, which the services after it in a binary tree read. */
function fleet(sentAtMs: number, count: number) {
  return Array.from({ length: 30 }, (_, index) =>
    announcement(`service-${index + 1}`, {
      sentAtMs,
      intervalMs: 60_000,
      sends: [{ kind: 'publish', contract: `events-${index + 1}`, outcomes: outcomes(count) }],
      handlers:
        index === 0
          ? []
          : [
              announcedHandler(`events-${(index + 1) >> 1}`, {
                attempts: outcomes(0.9 * count, { Error: 0.1 * count }),
              }),
            ],
    }),
  );
}

function hostile(sentAtMs: number, count: number) {
  const settings = { [MARKUP]: MARKUP };
  const handler = announcedHandler(MARKUP, {
    kind: 'respond',
    group: MARKUP,
    state: 'failed',
    reason: MARKUP,
    settings,
  });
  const sends = [{ kind: 'request', contract: MARKUP, outcomes: outcomes(0, { [MARKUP]: count }) } as const];
  return announcement(MARKUP, {
    sentAtMs,
    intervalMs: 60_000,
    host: MARKUP,
    engine: MARKUP,
    settings,
    handlers: [handler],
    sends,
  });
}

it('goes from a problem to the map, keeps a map of 30 services still, and renders announced markup as text', async () => {
  const server = await resources.console(memory());
  const page = await openConsole('/', server.loginUrl);
  await page.getByText('Health is unknown').waitFor();
  const nowMs = Date.now();
  await announce(
    server.engine,
    ...fleet(nowMs - 10_000, 0),
    hostile(nowMs - 10_000, 0),
    ...fleet(nowMs, 100),
    hostile(nowMs, 40),
  );
  const problem = page.getByRole('listitem').filter({ hasText: 'is not consuming' });
  expect(await problem.textContent()).toContain(`of ${MARKUP}: ${MARKUP}`);
  await screenshot(page, 'overview-problems');
  await problem.getByRole('link', { name: 'Inspect the service' }).click();
  expect(await page.getByRole('region', { name: 'Handlers' }).textContent()).toContain(`Reason${MARKUP}`);
  expect(await page.getByRole('region', { name: 'Settings' }).textContent()).toContain(MARKUP + MARKUP);

  await page.getByRole('button', { name: 'Close the details' }).click();
  await node(page, 'events-30').getByText('no subscribers').waitFor();
  const label = page.locator(`[data-edge='["contract:events-1","service:service-2"]']`);
  await label.getByText('10% errors').waitFor();
  expect(await label.textContent()).toBe('10/s10% errors');
  await screenshot(page, 'map-large');
  const before = await positions(page);
  await announce(server.engine, ...fleet(nowMs + 10_000, 500));
  await label.getByText('25/s').waitFor();
  expect(await positions(page)).toEqual(before);

  await page.getByLabel('Find a service or contract').fill('events-7');
  await node(page, 'service-7').press('Enter');
  await page.getByRole('region', { name: 'Sends to' }).waitFor();
  const names = () => page.locator('.map-node strong').allTextContents();
  await until('the neighbors are shown', async () => (await names()).length === 6, WAIT_MS);
  expect(await names()).toEqual(['events-3', 'events-7', 'service-14', 'service-15', 'service-3', 'service-7']);

  await page.getByRole('link', { name: 'Calls' }).click();
  await page.getByRole('link', { name: MARKUP }).click();
  expect(await page.getByRole('table', { name: 'Failures' }).textContent()).toContain(`${MARKUP}40`);
  expect(await page.getByRole('heading', { level: 1 }).textContent()).toBe(MARKUP);
  await page.getByText('This call has no responders').waitFor();

  await page.goto(`${server.origin}/messages?channel=trunkline.announcements`); // These messages name no sender.
  await page.getByRole('link', { name: 'Flow' }).first().click();
  expect(await page.getByRole('group', { name: 'Messages' }).textContent()).toBe('Messages1');
});
