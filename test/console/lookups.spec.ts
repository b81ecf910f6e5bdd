import { afterAll, expect, it } from '@jest/globals';
import { Reject, call, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { button, demo, openConsole, screenshot } from './harness.js';

const resources = new Resources();
afterAll(() => resources.close());

async function startService(name: string) {
  const bus = resources.service(name, kafka({ brokers: [demo.brokers] }));
  await bus.start();
  return bus;
}

it('finds messages and dead letters by text that was copied from a payload', async () => {
  const writtenJson = { contentType: 'application/json', encode: utf8, decode: fromUtf8 };
  const Guests = topic('lookups.guests', writtenJson, { partitions: 1 });
  const bus = await startService('guests');
  await bus.subscribe(Guests, () => Promise.reject(new Reject('full'))).ready();
  const payloads = {
    first: '{"n":1,"name":"Zoë VIP"}',
    second: '{"n":2,"name":"Zoë \\"VIP\\"","path":"C:\\\\new"}',
    third: '{ "n" : 3, "name": "Ren\\u00e9e" }',
  };
  for (const [key, payload] of Object.entries(payloads)) await bus.publish(Guests, payload, { key });
  const group = 'lookups.guests.guests';
  await until(
    'all have failed',
    async () => (await Array.fromAsync(bus.deadLetters(group).list())).length === 3,
    WAIT_MS,
  );
  const letters = await openConsole(`/dead-letters?group=${group}`);
  const searches = [
    ['"n": 2', 'second'],
    ['"n": 3', 'third'],
    ['Zoë "VIP"', 'second'],
    ['Renée', 'third'],
    ['Zoë \\"VIP\\"', 'second'],
    ['{   "n": 1,   "name": "Zoë VIP" } ', 'first'],
    ['C:\\new', 'second'],
  ] as const;
  const messages = await openConsole('/messages?channel=lookups.guests');
  for (const [copied, key] of searches) {
    await messages.getByLabel('Text in key, headers or payload').fill(copied);
    await button(messages, 'Search').click();
    await letters.getByLabel('Search dead letters').fill(copied);
    for (const page of [messages, letters]) {
      const keys = page.getByRole('cell', { name: /^(first|second|third)$/ });
      await until(`only ${key} matches ${copied}`, async () => (await keys.allInnerTexts()).join() === key, 15_000);
    }
  }
});

it('opens a job whose id was pasted with spaces, or has them', async () => {
  const Builds = queue('lookups.builds', json<string>(), { tracked: true });
  const bus = await startService('builds');
  for (const id of ['b1', ' b2 ', 'b2']) await bus.enqueue(Builds, id, { id });
  const page = await openConsole(`/queues/${Builds.name}`);
  const links = page.getByRole('table', { name: 'Jobs' }).getByRole('link', { name: /b\d/ });
  await links.nth(2).waitFor();
  const shown = await links.allInnerTexts();
  for (const [typed, id] of [
    [' b1 ', 'b1'],
    [' b2 ', ' b2 '],
  ] as const) {
    await page.getByLabel('Open a job by id').fill(typed);
    await page.keyboard.press('Enter');
    await page.waitForURL(`**/jobs/${encodeURIComponent(id)}`);
    await page.getByText(JSON.stringify(id), { exact: true }).waitFor();
    await page.goBack();
  }
  expect(shown).toContain(' b2 ');
});

it.each([
  ['waits for the reply', true, 'routed'],
  ['does not wait', false, 'routed'],
  ['does not wait, without a router', false, 'logged'],
])('lists a call before the event that its handler publishes next, if it %s', async (_, waits, route) => {
  const name = `lookups.${route}-${waits}`;
  const [Placed, Priced] = [topic(`${name}.placed`, json<number>()), topic(`${name}.priced`, json<number>())];
  const Price = call(`${name}.price`, { request: json<number>(), reply: json<number>() });
  const engine = kafka({ brokers: [demo.brokers], ...(route === 'logged' && { push: false }) });
  const bus = resources.service(`pricing-${route}-${waits}`, engine);
  const ids: string[] = [];
  bus.respond(Price, (item) => item);
  bus.subscribe(Placed, async (item, cause) => {
    const reply = bus.request(Price, item, { cause });
    if (waits) await reply;
    await Promise.all([bus.publish(Priced, item, { cause }), reply]);
    ids.push(cause.id);
  });
  await bus.start();
  for (const item of [1, 2, 3]) {
    await bus.publish(Placed, item);
    await until('it is handled', () => ids.length === item, WAIT_MS);
  }
  const page = await openConsole('/');
  for (const id of ids) {
    const channels = page.locator('.flow-message .flow-link');
    const isComplete = async () => {
      await page.goto(new URL(`/flow/${id}`, page.url()).href);
      await button(page, 'Refresh').waitFor();
      return (await channels.count()) === 3;
    };
    await until('the copy of the request is stored', isComplete, WAIT_MS);
    expect(await channels.allInnerTexts()).toEqual([Placed.name, Price.name, Priced.name]);
  }
  await screenshot(page, 'flow-order');
});

it('counts a process with two buses as one instance of a call', async () => {
  const Stock = call('lookups.stock', { request: json<number>(), reply: json<number>() });
  await (await startService('warehouse')).respond(Stock, () => 5).ready();
  for (const bus of [await startService('storefront'), await startService('storefront')]) await bus.request(Stock, 1);
  const page = await openConsole(`/calls/${Stock.name}`);
  await page.getByText('2 in total').waitFor();
  const row = page.getByRole('table', { name: 'Services' }).getByRole('row', { name: 'storefront' });
  expect(await row.getByRole('cell').nth(2).innerText()).toBe('1');
});
