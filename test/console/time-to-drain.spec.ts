import { setTimeout } from 'node:timers/promises';
import { afterAll, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { demo, openConsole, screenshot, stat } from './harness.js';

const resources = new Resources();
afterAll(() => resources.close());

/** A queue whose worker takes ten jobs a second, and its page, to which every waiting job looks old. */
async function startQueue(name: string) {
  const Jobs = queue(`drain.${name}`, json<number>(), { partitions: 1, tracked: true });
  const bus = resources.service(`drain-${name}`, kafka({ brokers: [demo.brokers] }));
  await bus.start();
  await bus.work(Jobs, () => setTimeout(100), { concurrency: 1 }).ready();
  const page = await openConsole(`/queues/${Jobs.name}`);
  await page.clock.setSystemTime(Date.now() + 600_000);
  const drain = stat(page, 'Time to drain');
  await drain.getByText('finished').waitFor();
  const enqueue = (count: number, options = {}) =>
    Promise.all(Array.from({ length: count }, (_, job) => bus.enqueue(Jobs, job, options)));
  return { bus, Jobs, page, drain, enqueue };
}

const TIME = /^(\d+m|\d+m \d+s|[\d.]+ s)$/;

it('gives a time for a resumed queue, and never calls it not shrinking', async () => {
  const { bus, Jobs, page, drain, enqueue } = await startQueue('resumed');
  await bus.group(Jobs).pause();
  await enqueue(1_000);
  await drain.getByText('Stopped').waitFor();
  await bus.group(Jobs).resume();
  const seen = new Set<string>();
  const hasTime = async () => {
    const value = await drain.locator('.stat-value').innerText();
    seen.add(value);
    return TIME.test(value);
  };
  await until('a time is shown', hasTime, WAIT_MS / 3);
  expect([...seen]).not.toContain('Not shrinking');
  await screenshot(page, 'drain-resumed');
  await bus.jobs(Jobs).purge();
});

it('gives a time while a burst of jobs is worked off', async () => {
  const { bus, Jobs, drain, enqueue } = await startQueue('burst');
  await enqueue(1_000);
  await drain.getByText(TIME).waitFor({ timeout: WAIT_MS / 3 });
  await bus.jobs(Jobs).purge();
});

it('is stopped once only the jobs of paused tenants are left', async () => {
  const { bus, Jobs, page, drain, enqueue } = await startQueue('tenants');
  for (const tenant of ['north', 'south']) {
    await bus.tenant(Jobs, tenant).pause();
    await enqueue(5, { tenant });
  }
  await enqueue(50, { tenant: 'west' });
  await stat(page, 'Unfinished').getByText('10', { exact: true }).waitFor();
  await drain.getByText('Stopped').waitFor({ timeout: 15_000 });
  await screenshot(page, 'drain-paused-tenants');
  await bus.jobs(Jobs).purge();
});
