import { expect, it } from '@jest/globals';
import { Bus, Reject, every, json, queue, topic } from '@trunkline/bus';
import { KafkaClient, kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { Locator, Page } from 'playwright-core';
import { MARKUP, demo, fetchJson, openConsole, placeOrder, screenshot } from './harness.js';

const WAIT_MS = 40_000;

const button = (scope: Page | Locator, name: string | RegExp) => scope.getByRole('button', { name, exact: true });
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const dialog = (page: Page, name: string | RegExp) => page.getByRole('dialog', { name });

async function withBus(use: (bus: Bus) => Promise<void>) {
  const engine = kafka({ brokers: demo.brokers.split(','), clientId: MARKUP, partitions: 1 });
  const bus = new Bus({ service: 'operations', engine, clock: nodeClock, random: nodeRandom });
  try {
    await use(bus);
  } finally {
    await bus.close();
  }
}

it('finds a dead letter, redrives it after a dry run, and its e-mail is delivered', async () => {
  const address = 'blocked-redrive@example.com';
  await placeOrder('order-redrive', address);
  const page = await openConsole('/dead-letters');
  await page.getByRole('table', { name: 'Most frequent errors' }).waitFor();
  await screenshot(page, 'dead-letter-groups');
  await page.getByRole('link', { name: 'email.send.workers' }).click();
  const row = page.getByRole('table', { name: 'Dead letters' }).getByRole('row').filter({ hasText: address });
  await page.getByRole('heading', { level: 1, name: 'email.send.workers' }).waitFor();
  const isListed = async () => {
    await button(page, 'Refresh').click();
    await page.getByRole('progressbar').waitFor({ state: 'detached' });
    return (await row.count()) === 1;
  };
  await until('the dead letter is listed', isListed, WAIT_MS);
  await screenshot(page, 'dead-letters');
  await page.getByRole('searchbox').fill(address);
  await button(page, 'Redrive 1…').waitFor();
  await row.click();
  const drawer = dialog(page, /^Dead letter \d+$/);
  await drawer.getByText(/at .*\.js/).waitFor();
  expect(await drawer.textContent()).toContain('554');
  expect(await drawer.getByRole('link', { name: 'Show flow' }).count()).toBe(1);
  await screenshot(page, 'dead-letter');
  await button(drawer, 'Redrive…').click();
  await page.getByText('Dry run: 1 dead letter selected').waitFor();
  await screenshot(page, 'redrive');
  const isDelivered = async () => JSON.stringify(await fetchJson(`${demo.inboxUrl}/mails`)).includes(address);
  expect(await isDelivered()).toBe(false);
  await button(page, 'Redrive 1 dead letter').click();
  await button(page, 'Done').click();
  await page.getByText('No dead letter matches').waitFor();
  await until('the e-mail is delivered', isDelivered, WAIT_MS);
  expect(demo.lines.join('\n')).toContain('/dead-letters/redrive');
});

it('cancels a running job', async () => {
  const sql = 'SELECT i FROM range(1_000_000_000_000) AS t(i) WHERE i % 1_000_000_000_000 = 999_999_999_999';
  const page = await openConsole('/queues');
  await page.getByRole('link', { name: 'query.jobs' }).waitFor();
  const { id } = await fetchJson<{ id: string }>(`${demo.queryUrl}/queries`, { sql, caller: 'cancel-test' });
  try {
    await page.getByRole('link', { name: 'query.jobs' }).click();
    await page.getByRole('tab', { name: /^Running/ }).click();
    await page.getByRole('row').filter({ hasText: 'Running' }).getByRole('link', { name: id }).click();
    await region(page, 'Payload').getByText(sql).waitFor();
    await screenshot(page, 'job-running');
    await button(page, 'Cancel').click();
    await button(page, 'Cancel job').click();
    await region(page, 'Attempts').getByText('Cancelled').waitFor();
    expect(await fetchJson(`${demo.queryUrl}/queries/${id}`)).toMatchObject({ step: 'CANCELLED' });
    // The queries of one caller run in order, so this one starts only if the handler of the first has stopped.
    const next = await fetchJson<{ id: string }>(`${demo.queryUrl}/queries`, {
      sql: 'SELECT 1',
      caller: 'cancel-test',
    });
    const isDone = async () =>
      (await fetchJson<{ step: string }>(`${demo.queryUrl}/queries/${next.id}`)).step === 'DONE';
    await until('the next query has run', isDone, WAIT_MS);
  } finally {
    await fetch(`${demo.queryUrl}/queries/${id}`, { method: 'DELETE' });
  }
});

it('shows markup in job ids, payloads, errors, stacks, progress and results as text, and retries a job', () =>
  withBus(async (bus) => {
    const Jobs = queue('operations.jobs', json<string>(), { tracked: true, result: json<string>() });
    let isFixed = false;
    bus.work(Jobs, async (payload, { progress }) => {
      await progress(MARKUP);
      if (!isFixed) throw Object.assign(new Reject(MARKUP), { name: MARKUP });
      return payload;
    });
    bus.schedule('report', every(3_600_000), () => {});
    await bus.start();
    await bus.enqueue(Jobs, MARKUP, { id: MARKUP, key: MARKUP, headers: { note: MARKUP } });
    await expect(bus.job(Jobs, MARKUP).result()).rejects.toMatchObject({ code: 'JOB_FAILED' });

    const page = await openConsole('/queues');
    const hasOnlyText = async () => expect(await page.locator('[data-injected]').count()).toBe(0);
    await page.getByRole('link', { name: 'operations.report' }).waitFor();
    await screenshot(page, 'queues');
    await page.getByRole('link', { name: 'operations.jobs' }).click();
    await region(page, 'Jobs').getByRole('link', { name: MARKUP }).waitFor();
    await hasOnlyText();
    await screenshot(page, 'queue');
    await page.getByRole('link', { name: 'Review' }).click();
    await page.getByRole('table', { name: 'Errors' }).getByText(MARKUP).first().click();
    await page.getByRole('table', { name: 'Dead letters' }).getByText(MARKUP).first().click();
    await page.getByRole('dialog').getByText(`${MARKUP}: ${MARKUP}`).waitFor(); // The first line of the stack.
    await hasOnlyText();
    await page.getByRole('dialog').getByRole('link', { name: MARKUP }).click();
    await page.getByRole('heading', { level: 1, name: MARKUP }).waitFor();
    await region(page, 'Attempts').getByText(MARKUP).waitFor();
    await region(page, 'Progress').getByText(MARKUP).waitFor();
    await hasOnlyText();
    await screenshot(page, 'job-failed');
    isFixed = true;
    await button(page, 'Retry').click();
    await region(page, 'Result').getByText(JSON.stringify(MARKUP)).waitFor();
  }));

it('shows markup in group and client names as text, and resets a group only once it is inactive', () =>
  withBus(async (bus) => {
    const Events = topic('operations.events', json<number>());
    await bus.start();
    for (const event of [1, 2, 3]) await bus.publish(Events, event);
    const client = bus.native(KafkaClient);
    const admin = client.admin();
    const partition = { topic: Events.name, partition: 0 };
    (await admin.groups.alterOffsets(MARKUP, [{ ...partition, offset: 2 }])).check();
    const consumer = client.consumer({ autoCommitIntervalMs: 0 });
    await consumer.subscribe({ groupId: MARKUP, topics: [Events.name] });
    await until('the consumer has joined', async () => (await consumer.poll(100)).length > 0, WAIT_MS);

    const page = await openConsole('/cluster');
    await page.getByRole('table', { name: 'Groups' }).waitFor();
    await screenshot(page, 'cluster');
    await page.getByLabel('Filter groups').fill('data-injected');
    await page.getByRole('table', { name: 'Groups' }).getByText(MARKUP).click();
    await region(page, 'Members').getByText(MARKUP, { exact: true }).waitFor();
    await screenshot(page, 'group');
    await button(page, 'Reset offsets…').click();
    await page.getByText('has active members').waitFor();
    expect(await button(page, 'Reset 1 partition').isDisabled()).toBe(true);
    expect(await page.locator('[data-injected]').count()).toBe(0);
    await screenshot(page, 'reset');

    await consumer.close();
    await page.getByLabel('Move to').selectOption('latest');
    await page.getByText('Skips 1').waitFor();
    expect(await page.getByText('The group permanently skips up to 1 message.').count()).toBe(1);
    await button(page, 'Reset 1 partition').click();
    await dialog(page, /^Reset the offsets/).waitFor({ state: 'detached' });
    const offsets = (await admin.groups.listOffsets([{ groupId: MARKUP }])).value(MARKUP);
    expect(offsets.value(partition)).toMatchObject({ offset: 3 });

    await page.keyboard.press('Escape');
    await page.getByRole('tab', { name: 'Topics' }).click();
    await page.getByLabel('Filter by name').fill(Events.name);
    await page.getByRole('table', { name: 'Topics' }).getByText(Events.name, { exact: true }).click();
    await page.getByRole('table', { name: 'Groups of the topic' }).getByText(MARKUP).waitFor();
    await screenshot(page, 'topic');
  }));

it('shows the stored limits of a queue, and removes them', () =>
  withBus(async (bus) => {
    const Limited = queue('operations.limited', json<string>());
    bus.work(Limited, () => {});
    await bus.start();
    await bus.group(Limited).setLimits({ concurrency: 3, rate: { count: 10, perMs: 60_000 } });
    const page = await openConsole('/queues/operations.limited');
    const notice = page.getByText('Concurrency: 3 in each process. Rate: 10 per 1m.', { exact: true });
    await notice.waitFor();
    await screenshot(page, 'queue-limits');
    await button(page, 'Remove limits').click();
    await button(page, 'Remove').click();
    await notice.waitFor({ state: 'detached' });
    expect(await bus.group(Limited).getLimits()).toEqual({});
  }));
