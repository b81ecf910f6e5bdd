import { afterAll, expect, it } from '@jest/globals';
import { Reject, json, queue, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { startProcess, startRedis, until } from '@trunkline/test-support';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { button, openConsole, screenshot } from './harness.js';

const resources = new Resources();
afterAll(() => resources.close());

it('on Redis, resumes a subscriber, redrives its job from the overview, and follows the flow', async () => {
  const { url } = resources.add(await startRedis('--appendonly', 'yes', '--appendfsync', 'always'));
  const server = await startProcess('apps/cli/bin/trunkline.js', ['console', '--port', '0', '--brokers', url]);
  resources.add({ close: () => server.kill() });
  const Orders = topic('orders', json<{ order: number }>());
  const Invoices = queue('invoices', json<{ order: number }>(), { tracked: true });
  const bus = resources.service('billing', redis({ url }));
  let isBroken = true;
  bus.subscribe(Orders, async (order, cause) => void (await bus.enqueue(Invoices, order, { cause })));
  bus.work(Invoices, () => (isBroken ? Promise.reject(new Reject('no tax rate')) : undefined));
  await bus.start();
  await bus.group(Orders, 'billing').pause();
  const page = await openConsole('/', server.lines.find((line) => line.startsWith('ready'))!.slice('ready '.length));
  const follow = (problem: string) => page.getByRole('listitem').filter({ hasText: problem }).getByRole('link').click();

  await follow('is paused');
  await bus.publish(Orders, { order: 7 });
  await button(page, 'Resume').click();
  await page.getByText('Resumed orders.billing').waitFor();
  await page.goBack();
  await follow('1 dead letter in invoices.workers');
  await page.getByText('no tax rate').first().waitFor();
  await screenshot(page, 'redis-dead-letters');
  isBroken = false;
  await button(page, 'Redrive 1…').click();
  await button(page, 'Redrive 1 dead letter').click();
  await button(page, 'Done').click();
  await until('the job has completed', async () => (await bus.jobs(Invoices).counts()).completed === 1, WAIT_MS);

  await page.goto(new URL(`/messages?channel=orders&text=${encodeURIComponent('"order": 7')}`, page.url()).href);
  await page.getByRole('link', { name: 'Flow' }).click();
  await button(page, 'Refresh').waitFor();
  expect(await page.locator('.flow-message .flow-link').allInnerTexts()).toEqual(['orders', 'invoices']);
  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByText('No problems').waitFor();
});
