import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from '@jest/globals';
import { emailConfig } from '../config.js';
import { QueryFinishedSchema } from '../gen/trunkline/query/v1/query_pb.js';
import type { OrderPlacedEvent } from '../order.js';
import { UnsubscribeLinks } from '../recipients/unsubscribe-links.js';
import { EmailComposer } from './email-composer.js';
import { Templates } from './templates.js';

const order: OrderPlacedEvent = {
  id: 'o-1',
  email: 'ada@example.com',
  name: 'Ada <b>',
  placedAtMs: 0,
  items: [
    { product: 'anvil & bell', quantity: 2, price: 10.5 },
    { product: 'clock', quantity: 1, price: 0.1 },
  ],
};
const links = new UnsubscribeLinks('https://mail.example.com', { value: 'secret' });
const composer = new EmailComposer(new Templates(emailConfig({}).templates), links);

describe('an order confirmation', () => {
  it('lists the order ID, the items and the total', () => {
    const email = composer.confirmation(order);
    expect([email.to, email.id, email.subject]).toEqual([
      'ada@example.com',
      'order-confirmation-o-1',
      'Your order o-1',
    ]);
    expect(email.unsubscribeUrl).toBe('');
    expect(email.text).toBe(`Dear Ada <b>,

We have received your order o-1:

  2 x anvil & bell  21.00
  1 x clock  0.10

Total: 21.10
`);
  });

  it('escapes customer input in the HTML body', () => {
    const { html } = composer.confirmation(order);
    expect(html).toContain('Ada &lt;b&gt;');
    expect(html).toContain('anvil &amp; bell');
    expect(html).not.toContain('Unsubscribe');
  });
});

describe('a newsletter', () => {
  it('has an unsubscribe link that is valid only for its recipient', () => {
    const email = composer.newsletter({ id: 'n', subject: 'Bells', text: 'One.\n\nTwo.' }, 'Ada@example.com');
    const { searchParams } = new URL(email.unsubscribeUrl);
    const signature = searchParams.get('signature')!;
    expect(searchParams.get('address')).toBe('ada@example.com');
    expect(links.isValid('ADA@example.com', signature)).toBe(true);
    expect(links.isValid('bob@example.com', signature)).toBe(false);
    expect(links.isValid('ada@example.com', signature.slice(1))).toBe(false);
    expect(email.text).toContain(email.unsubscribeUrl);
    expect(email.html).toContain('<p>Two.</p>');
  });
});

describe('an invalid template', () => {
  it('is reported at startup', () => {
    const folder = mkdtempSync(join(tmpdir(), 'trunkline-templates-'));
    writeFileSync(join(folder, 'bad.html'), '<% if (it.x { %>');
    expect(() => new Templates(folder)).toThrow(`the template ${join(folder, 'bad.html')} is invalid`);
    rmSync(folder, { recursive: true });
  });
});

it.each(['\n', '\r\n', '\r', '\v'])(
  'a newsletter with the line ending %j keeps its lines and paragraphs in HTML',
  (end) => {
    const text = ['Dear Ada,', ' ', 'Bells <b>', 'Clocks', '', 'Bye'].join(end);
    const { html } = composer.newsletter({ id: 'n-1', subject: 'News', text }, 'ada@example.com');
    expect(html.match(/<p>.*?<\/p>/gs)).toEqual([
      '<p>Dear Ada,</p>',
      '<p>Bells &lt;b&gt;<br />Clocks</p>',
      '<p>Bye</p>',
    ]);
  },
);

it('the result of a query has its warnings', () => {
  const { text, html } = composer.queryResult(create(QueryFinishedSchema, { warnings: ['<b> is text'] }));
  expect(text).toContain('Warning: <b> is text\n');
  expect(html).toContain('Warning: &lt;b&gt; is text');
});

it('the result of a query is a table, with a link to a CSV file', () => {
  const preview = ['["product","sold"]', '["<b>\\nanvil",12.5]', '[null,"3"]', '["cut by its sender…'];
  const rowsUrl = 'https://q.example/queries/1/rows';
  const { text, html } = composer.queryResult(create(QueryFinishedSchema, { preview, rowsUrl }));
  expect(text).toContain('product    sold\n<b> anvil  12.5\n           3\n["cut by its sender…\n');
  expect(text).toContain(`${rowsUrl}?format=csv\n`);
  expect(html).toContain('&lt;b&gt; anvil  12.5');
  expect(html).toContain(`href="${rowsUrl}?format=csv"`);
});
