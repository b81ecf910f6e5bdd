import { afterAll, describe, expect, it } from '@jest/globals';
import { Reject, fixed, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { memory } from '@trunkline/engine-memory';
import type { Page } from 'playwright-core';
import { Resources } from '../../libs/console/test/overview-scenario.js';
import { PHONE, demo, openConsole, screenshot, stat } from './harness.js';

const resources = new Resources();
afterAll(() => resources.close());

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

async function startService(name: string, jobStore = true) {
  const bus = resources.service(name, kafka({ brokers: [demo.brokers], jobStore }));
  await bus.start();
  return bus;
}

describe.each([
  ['stored', true],
  ['log-based', false],
])('the time to drain a %s queue', (name, jobStore) => {
  it('ignores a long run, but reports a job that keeps waiting behind it', async () => {
    const Reports = queue(`healthy.${name}`, json<number>(), { partitions: 1 });
    const bus = await startService(name, jobStore);
    const run = Promise.withResolvers<void>();
    await bus.work(Reports, () => run.promise, { concurrency: 1 }).ready();
    try {
      await bus.enqueue(Reports, 1);
      const page = await openConsole(`/queues/${Reports.name}`);
      await page.clock.setSystemTime(Date.now() + 600_000);
      const drain = stat(page, 'Time to drain');
      await drain.getByText('finished').waitFor();
      await drain.getByText('None waiting').waitFor({ timeout: 15_000 });
      await screenshot(page, `running-${name}`);
      await bus.enqueue(Reports, 2);
      await drain.getByText('Not shrinking').waitFor();
    } finally {
      run.resolve();
    }
  });
});

it('reports a queue whose only job keeps retrying', async () => {
  const Imports = queue('healthy.imports', json<number>(), { retry: { backoff: fixed(3_600_000) } });
  const bus = await startService('imports');
  await bus.work(Imports, () => Promise.reject(new Error('unreachable'))).ready();
  await bus.enqueue(Imports, 1);
  const page = await openConsole(`/queues/${Imports.name}`);
  const drain = stat(page, 'Time to drain');
  await drain.getByText('finished').waitFor();
  expect(await drain.innerText()).not.toContain('Not shrinking');
  await page.clock.setSystemTime(Date.now() + 600_000);
  await drain.getByText('Not shrinking').waitFor();
});

it("labels the demo's topics without subscribers, and flags only a queue without workers", async () => {
  const page = await openConsole('/?q=email.');
  const topics = region(page, 'Topics');
  await topics.getByRole('row', { name: 'email.sent' }).locator('.badge').waitFor();
  expect(await topics.locator('.tone-warning').allTextContents()).toEqual([]);
  await screenshot(page, 'demo-overview');

  await (await startService('orphans')).enqueue(queue('email.orphans', json<number>()), 1);
  const map = region(await openConsole('/map?q=email.'), 'Map');
  await map.locator('.flagged', { hasText: 'email.orphans' }).getByText('no workers').waitFor();
  await map.getByTitle('email.sent', { exact: true }).getByText('no subscribers').waitFor();
  expect(await map.locator('.kind-topic.flagged').allTextContents()).toEqual([]);
});

it('does not count zero failures below dead letters that the chart does not cover', async () => {
  const engine = memory();
  const server = await resources.console(engine);
  const bus = resources.service('shop', engine);
  const [Orders, Emails] = [topic('orders', json<number>()), queue('emails', json<number>())];
  const reject = () => Promise.reject(new Reject('invalid'));
  bus.subscribe(Orders, reject);
  bus.work(Emails, reject);
  await bus.start();
  const page = await openConsole('/', server.loginUrl);
  const history = region(page, 'History of all jobs');
  await history.getByText('0 failed').waitFor();

  await bus.publish(Orders, 1);
  await page.getByText('1 dead letter in').waitFor();
  expect(await history.innerText()).not.toContain('0 failed');
  await screenshot(page, 'uncharted-dead-letters');
  await bus.enqueue(Emails, 1);
  await history.getByText('1 failed').waitFor();
});

it('shows jobs before charts on a phone, with their whole ids', async () => {
  const Receipts = queue('healthy.receipts', json(), { tracked: true });
  const bus = await startService('receipts');
  await bus.work(Receipts, () => {}).ready();
  const ids = [1, 2].map((number) => `order-confirmation:20260101000${number}:customer@example.com`);
  for (const id of ids) await bus.enqueue(Receipts, { cents: 950 }, { id, delayMs: 3_600_000 });
  const page = await openConsole(`/queues/${Receipts.name}`);
  await page.setViewportSize(PHONE);
  for (const name of ids) {
    const link = (await page.getByRole('link', { name }).boundingBox())!;
    const cell = (await page.locator('td', { hasText: name }).boundingBox())!;
    expect(link.x + link.width).toBeLessThanOrEqual(Math.min(cell.x + cell.width, PHONE.width));
  }
  const topOf = async (name: string) => (await region(page, name).boundingBox())!.y;
  expect(await topOf('Jobs')).toBeLessThan(await topOf('History'));
  await screenshot(page, 'queue-phone');
});
