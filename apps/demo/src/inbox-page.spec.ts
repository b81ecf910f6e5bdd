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
