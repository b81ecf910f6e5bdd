// The email sample of 0.3.0 sends e-mails, and the current one receives the same requests on its data.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect } from '@jest/globals';
import { itUnless } from '@trunkline/testing';
import { MailServer } from '../../../apps/email/test/mail-server.ts';
import { FOURTH_RELEASE, SourceTree, whyUnavailable } from '../release.mjs';
import { waitFor } from '../wait.mjs';
import { runSample } from '../sample-process.mjs';

const cleanups = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function sendAll(origin, recipients) {
  const post = async (path, body) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    expect((await fetch(origin + path, request)).status).toBe(202);
  };
  for (const [index, to] of recipients.entries()) {
    await post('/emails', { id: `${index}`, to, subject: 'Invoice', text: 'Attached.' });
    await post('/orders', {
      id: `${index}`,
      email: to,
      name: 'Ada',
      items: [{ product: 'bell', quantity: 1, price: 2 }],
    });
  }
  await post('/newsletters', { id: 'spring', subject: 'News', text: 'Bells.', recipients });
}

itUnless(
  whyUnavailable(FOURTH_RELEASE),
  'an upgrade repeats no e-mail, and later links survive a restart',
  async () => {
    const [smtp, dataDir] = [await MailServer.start(), mkdtempSync(join(tmpdir(), 'trunkline-email-upgrade-'))];
    cleanups.push(
      () => rmSync(dataDir, { recursive: true, force: true }),
      () => smtp.close(),
    );
    const settings = { EMAIL_PORT: '0', EMAIL_DATA_DIR: dataDir, SMTP_URL: smtp.url };
    const recipients = [];
    for (const tree of [SourceTree.released(FOURTH_RELEASE), SourceTree.current()]) {
      const { origin, kill } = await runSample(tree, 'email', settings, cleanups);
      recipients.push(`reader-${recipients.length}@example.com`);
      await sendAll(origin, recipients);
      await waitFor('the e-mails of the new reader', () => smtp.subjects(recipients.at(-1)).length >= 3);
      await kill('SIGTERM');
    }
    expect(recipients.map((to) => smtp.subjects(to).toSorted())).toEqual([
      ['Invoice', 'News', 'Your order 0'],
      ['Invoice', 'News', 'Your order 1'],
    ]);
    const { origin } = await runSample(SourceTree.current(), 'email', settings, cleanups);
    const [link] = /\/unsubscribe\S+/.exec(smtp.mails.findLast(({ subject }) => subject === 'News').text);
    expect((await fetch(origin + link, { method: 'POST' })).status).toBe(200);
  },
);
