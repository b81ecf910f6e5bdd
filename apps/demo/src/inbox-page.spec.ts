import { expect, it } from '@jest/globals';
import { inboxPage } from './inbox-page.js';
import type { Mail } from './mail.js';

const mail: Mail = {
  id: '<1@example.com>',
  from: 'shop@example.com',
  to: 'ada@example.com',
  subject: 'Bells',
  text: 'They ring.',
  html: '',
  attachments: [],
  receivedAt: '2027-01-01T00:00:00.000Z',
};

const query = (text = '') => new URLSearchParams(text);

it('counts the dropped e-mails too, and says how many it keeps', () => {
  const page = inboxPage([mail, mail], 10_000, '', query());
  expect(page).toContain('Inbox: 10,000 e-mails');
  expect(page).toContain('The newest 2 are kept.');
  expect(inboxPage([mail], 1, '', query())).not.toContain('are kept');
});

it('turns web addresses into links, and leaves all other text as text', () => {
  const text = '<b> javascript:alert(1) (http://127.0.0.1:3001/u?a=1&b=-x_--0).';
  const link = 'http://127.0.0.1:3001/u?a=1&amp;b=-x_--0';
  expect(inboxPage([{ ...mail, text }], 1, '', query())).toContain(
    `<pre>&lt;b&gt; javascript:alert(1) (<a href="${link}">${link}</a>).</pre>`,
  );
});

const many = Array.from({ length: 120 }, (_, n) => ({ ...mail, to: `reader-${n + 1}@example.com` }));
const readersOn = (parameters: string) =>
  Array.from(inboxPage(many, 120, '', query(parameters)).matchAll(/>to reader-(\d+)@/g), ([, n]) => Number(n));

it.each([
  ['', 120, 71],
  ['page=2', 70, 21],
  ['page=3', 20, 1],
  ['page=99', 20, 1],
  ['page=-1', 120, 71],
  ['page=two', 120, 71],
  ['q=+READER-7@+', 7, 7],
  ['q=they+ring&page=2', 70, 21],
])('with "%s", shows the e-mails from %i down to %i', (parameters, first, last) => {
  expect(readersOn(parameters)).toEqual(Array.from({ length: first - last + 1 }, (_, n) => first - n));
});

it('keeps a search as text, and says that it has found nothing', () => {
  const page = inboxPage(many, 120, '', query('q="><b>'));
  expect(page).toContain('value="&quot;&gt;&lt;b&gt;"');
  expect(page).toContain('No e-mail matches.');
});
