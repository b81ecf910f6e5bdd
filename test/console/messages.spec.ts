import { setTimeout } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import type { FlowEvent } from '../../libs/console/src/flow/api-types.js';
import { MARKUP, demo, openConsole, placeOrder, screenshot } from './harness.js';

const unique = (name: string) => `${name}-${Date.now().toString(36)}`;

/** The last event of one of the console's streams. */
async function lastEvent<T>(path: string): Promise<T> {
  const { origin, searchParams } = new URL(demo.loginUrl);
  const headers = { authorization: `Bearer ${searchParams.get('token')}` };
  const events = (await (await fetch(`${origin}/api${path}`, { headers })).text()).split('\n\n');
  return JSON.parse(events.findLast((event) => event.startsWith('data: '))?.slice(6) ?? 'null') as T;
}

it('follows an order to its e-mail', async () => {
  const id = unique('order');
  await placeOrder(id, `busy-${id}@example.com`); // The mail server rejects this address twice.
  const page = await openConsole('/messages');
  await page.getByRole('link', { name: 'Flow' }).first().waitFor();
  await screenshot(page, 'messages');
  await page.getByRole('button', { name: 'Send a message' }).click();
  await page.getByLabel('Topic, queue or call').waitFor();
  expect(await page.getByRole('dialog').innerText()).toContain('Choose where to send');
  await page.keyboard.press('Escape');

  await page.getByLabel('Payload field').fill(`id=${id}`);
  await page.getByRole('button', { name: 'Search', exact: true }).click();
  await page.getByText('search complete').waitFor();
  expect(page.url()).toContain(`field=id%3D${id}`);
  await page.getByRole('row').filter({ hasText: 'orders.placed' }).getByRole('cell').nth(4).click();
  const drawer = page.getByRole('dialog');
  await drawer.getByRole('region', { name: 'Payload' }).getByText('"anvil"').waitFor();
  await screenshot(page, 'messages-details');

  const flowLink = drawer.getByRole('link', { name: 'Show flow' });
  const query = (await flowLink.getAttribute('href'))!.replace(/^\/flow\/(.*)\?/, 'id=$1&');
  const isDelivered = ({ nodes }: FlowEvent) =>
    nodes.some(
      ({ channel, steps }) => channel === 'email.send' && steps.some(({ outcome }) => outcome === 'succeeded'),
    );
  await until(
    'the journal has the delivery',
    async () => isDelivered(await setTimeout(400).then(() => lastEvent<FlowEvent>(`/flow?${query}`))),
    60_000,
  );
  await flowLink.click();
  await page.getByRole('button', { name: 'Refresh' }).waitFor();
  const message = (channel: string) =>
    page.getByRole('listitem').filter({ has: page.getByRole('button', { name: channel, exact: true }) });
  expect(await message('orders.placed').getAttribute('aria-level')).toBe('1');
  expect(await message('email.send').getAttribute('aria-level')).toBe('2');
  expect(await message('email.sent').getAttribute('aria-level')).toBe('3');
  // An attempt on a used connection also tries a new one, so it can get both rejections.
  expect(await message('email.send').innerText()).toMatch(/Failed[^]*attempt 1[^]*450[^]*Handled[^]*attempt [23]/);
  await screenshot(page, 'flow');

  await page.getByRole('tab', { name: 'Timeline' }).click();
  await screenshot(page, 'flow-timeline');
  await page.getByRole('row').filter({ hasText: 'Enqueued' }).click();
  await drawer.getByText('Protobuf', { exact: true }).waitFor();
  expect(await drawer.getByRole('region', { name: 'Payload' }).innerText()).toContain(`"to": "busy-${id}@example.com"`);
});

it('publishes a kind of event with its own schema, and names the kind in the list', async () => {
  const orderId = unique('parcel');
  const page = await openConsole(`/messages?view=tail&channel=shipments&text=${orderId}`);
  await page.getByText('Live', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Send a message' }).click();
  const drawer = page.getByRole('dialog');
  const payload = drawer.getByLabel('Payload');
  expect(await payload.inputValue()).toContain('trackingCode');
  await drawer.getByLabel('Event kind').selectOption('delivered');
  expect(await payload.inputValue()).toContain('leftAt');
  await payload.fill(JSON.stringify({ orderId, email: 'ada@example.com', leftAt: 'the door' }));
  await drawer.getByRole('button', { name: 'Publish' }).click();
  await drawer.getByText('Published to shipments').waitFor();
  await screenshot(page, 'messages-send-kind');
  await page.keyboard.press('Escape');
  await page.getByRole('row').filter({ hasText: 'shipments · delivered' }).waitFor();
});

it('publishes through the form, and shows markup as text in the tail, the details and the flow', async () => {
  const id = unique('form');
  const page = await openConsole(`/messages?view=tail&channel=orders.placed&text=${id}`);
  await page.getByText('Live', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Pause' }).click();

  await page.getByRole('button', { name: 'Send a message' }).click();
  const drawer = page.getByRole('dialog');
  const payload = drawer.getByLabel('Payload');
  const example = JSON.parse(await payload.inputValue()) as object;
  expect(example).toHaveProperty('email');
  await payload.fill(JSON.stringify({ ...example, id: 7 }, null, 2));
  await drawer.getByRole('button', { name: 'Publish' }).click();
  await drawer.getByRole('alert').getByText('id must be string').waitFor();
  await screenshot(page, 'messages-send-invalid');

  await payload.fill(JSON.stringify({ ...example, id, name: MARKUP }, null, 2));
  await drawer.getByLabel('Key').fill(MARKUP);
  await drawer.getByLabel('Headers').fill(`note: ${MARKUP}`);
  await drawer.getByRole('button', { name: 'Publish' }).click();
  await drawer.getByText('Published to orders.placed').waitFor();
  await screenshot(page, 'messages-send');
  await page.keyboard.press('Escape');

  await page.getByText('1 since the pause').waitFor();
  const row = page.getByRole('row').filter({ hasText: MARKUP });
  expect(await row.count()).toBe(0);
  await page.getByRole('button', { name: 'Resume' }).click();
  await row.waitFor();
  await screenshot(page, 'messages-tail');
  await row.press('Enter');
  expect(await drawer.getByRole('region', { name: 'Headers' }).innerText()).toContain(MARKUP);
  expect(await drawer.getByRole('region', { name: 'Payload' }).innerText()).toContain(JSON.stringify(MARKUP));
  expect(await page.locator('[data-injected]').count()).toBe(0);

  await drawer.getByRole('link', { name: 'Show flow' }).click();
  await page.getByRole('listitem').getByText(MARKUP).waitFor();
  expect(await page.locator('[data-injected]').count()).toBe(0);
  await page.goto(new URL(`/flow/${encodeURIComponent(MARKUP)}`, page.url()).href);
  await page.getByText(`No message with the id ${MARKUP} was found`).waitFor();
});
