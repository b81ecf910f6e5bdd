// A page shows neither data that has been erased, nor a promise that the bus does not keep.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type Bus, Reject, SlowDown, json, limit, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { button, demo, openConsole } from './harness.js';

const HOUR_MS = 3_600_000;
const Contacts = queue('true.contacts', json<string>(), { tracked: true, keepPayloads: true });
const Letters = queue('true.letters', json<string>());
const Sync = queue('true.sync', json<string>(), { tracked: true });

const resources = new Resources();
let bus: Bus;
beforeAll(async () => {
  bus = resources.service('true-pages', kafka({ brokers: demo.brokers.split(',') }));
  bus.work(Contacts, () => {});
  bus.work(Letters, () => Promise.reject(new Reject('no such mailbox')));
  bus.work(Sync, () => Promise.reject(new SlowDown(HOUR_MS)), {
    rate: { limit: limit('true.crm', { perMs: 60_000, runs: 6 }) },
  });
  await bus.start();
}, WAIT_MS);
afterAll(() => resources.close(), WAIT_MS);

it('drops an erased job from its open page, and from the pages behind Back', async () => {
  await bus.enqueue(Contacts, 'ada@example.com', { id: 'contact-1', tenant: 'acme', delayMs: HOUR_MS });
  const open = await openConsole('/queues/true.contacts/jobs/contact-1');
  const left = await openConsole('/queues/true.contacts/jobs/contact-1');
  for (const page of [open, left]) await page.getByText('ada@example.com').waitFor();
  await left.getByRole('link', { name: 'Calls', exact: true }).click();
  await left.getByRole('heading', { name: 'Calls', exact: true }).waitFor();

  await bus.tenant(Contacts, 'acme').erase();
  await left.goBack();
  for (const page of [open, left]) {
    await page.getByText('was removed or erased').first().waitFor();
    await page.getByText('ada@example.com').waitFor({ state: 'detached' });
    expect(await page.locator('main').innerText()).not.toMatch(/ada@example|keepPayloads|Cancel|out of date/);
  }

  // The explanation stays while the page polls again.
  await open.route('**/api/queues/true.contacts/job?*', () => {});
  await open.waitForRequest('**/api/queues/true.contacts/job?*');
  expect(await open.locator('main').innerText()).toContain('was removed or erased');
}, 180_000);

it('says that a discard hides a letter, and hides it in another open page', async () => {
  await bus.enqueue(Letters, 'bob@example.com');
  await until('the dead letter', () => bus.health().lanes[1]!.deadLettered === 1, WAIT_MS);
  const path = '/dead-letters?group=true.letters.workers&offset=0';
  const [page, other] = [await openConsole(path), await openConsole(path)];
  const drawer = other.getByRole('dialog');
  await drawer.getByText('bob@example.com').waitFor();
  await button(page.getByRole('dialog'), 'Discard…').click();
  await page.getByText('error text are hidden immediately').waitFor();
  await button(page, 'Discard 1 dead letter').click();
  await drawer.getByText('It is hidden with the payload.').waitFor();
  expect(await drawer.innerText()).not.toMatch(/bob@example|had none/);
}, 180_000);

it('names the tenant that waits for a held limit, in local time, and rejects a rate that the limit would ignore', async () => {
  for (const id of ['a', 'b', 'c', 'd']) await bus.enqueue(Sync, id, { tenant: 'globex' });
  const page = await openConsole('/queues/true.sync');
  await page.getByText(/SlowDown holds the limit true\.crm until \d{4}-\d\d-\d\d \d\d:\d\d:\d\d /).waitFor();
  await page.getByText('The tenant globex waits for the limit true.crm, which a SlowDown holds for').waitFor();

  await button(page, 'Set limits').click();
  await page.getByLabel('Rate: jobs', { exact: true }).fill('100');
  await page.getByLabel('Rate: per milliseconds', { exact: true }).fill('1000');
  await button(page, 'Save limits').click();
  await page.getByText('use the limit true.crm, so they would ignore a rate').waitFor();
  expect(bus.health().lanes[2]!.notice).not.toContain('ignored');
}, 180_000);
