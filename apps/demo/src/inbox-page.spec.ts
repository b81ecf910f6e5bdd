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

it('counts the dropped e-mails too, and says how many it keeps', () => {
  const page = inboxPage([mail, mail], 10_000, '');
  expect(page).toContain('Inbox: 10,000 e-mails');
  expect(page).toContain('The newest 2 are kept.');
  expect(inboxPage([mail], 1, '')).not.toContain('are kept');
});

it('turns web addresses into links, and leaves all other text as text', () => {
  const text = '<b> javascript:alert(1) (http://127.0.0.1:3001/u?a=1&b=-x_--0).';
  const link = 'http://127.0.0.1:3001/u?a=1&amp;b=-x_--0';
  expect(inboxPage([{ ...mail, text }], 1, '')).toContain(
    `<pre>&lt;b&gt; javascript:alert(1) (<a href="${link}">${link}</a>).</pre>`,
  );
});
