import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { type TestProcess, describeUnless, freePort, startProcess, until } from '@trunkline/test-support';
import { type Postfix, startPostfix, whyNoPostfix } from './postfix-server.js';

const TIMEOUT_MS = 180_000;
const READERS = Array.from({ length: 300 }, (_, index) => `reader-${index}@list.example`);
/** Postfix rejects one reader by policy, and limits the client's rate. */
const SETTINGS = `
smtpd_recipient_restrictions = check_recipient_access inline:{ { blocked@list.example = 550 Administrative prohibition } }
smtpd_client_event_limit_exceptions =
smtpd_client_message_rate_limit = 100
anvil_rate_time_unit = 10s`;

describeUnless(whyNoPostfix, 'the email service with Postfix', () => {
  let dataDir: string | undefined;
  let postfix: Postfix;
  let service: TestProcess;

  afterAll(async () => {
    await service?.kill();
    await postfix?.close();
    if (dataDir !== undefined) rmSync(dataDir, { recursive: true, force: true });
  });

  it(
    'sends each reader of a list one e-mail over TLS, and suppresses only the unknown mailbox',
    async () => {
      dataDir = mkdtempSync(join(tmpdir(), 'trunkline-postfix-list-'));
      postfix = await startPostfix(SETTINGS);
      const port = await freePort();
      service = await startProcess('apps/email/dist/main.js', [], {
        EMAIL_PORT: String(port),
        EMAIL_DATA_DIR: dataDir,
        SMTP_URL: `smtp://127.0.0.1:${postfix.port}?requireTLS=true&name=shop.example.com`,
        NODE_EXTRA_CA_CERTS: postfix.certificateFile,
      });
      const request = async (path: string, init?: RequestInit) =>
        JSON.parse(await (await fetch(`http://127.0.0.1:${port}${path}`, init)).text());

      const rejected = ['unknown@list.example', 'blocked@list.example', 'ada@elsewhere.example'];
      const body = new FormData();
      body.set('list', new Blob([['email,name', ...[...rejected, ...READERS].map((to) => `${to},Zoë`)].join('\n')]));
      body.set('id', 'spring');
      body.set('subject', 'Bells');
      body.set('text', 'Dear {{name}},\n.\nThey ring.');
      expect(await request('/newsletters/csv', { method: 'POST', body })).toMatchObject({ queued: 303 });
      await until('it has finished', async () => (await request('/newsletters/spring')).isFinished, TIMEOUT_MS);
      expect(await request('/newsletters/spring')).toMatchObject({ sent: 300, failed: 3 });
      await until('Postfix has delivered them', () => postfix.mails().length >= READERS.length, TIMEOUT_MS);

      const mails = postfix.mails();
      expect(mails.map((mail) => /^Delivered-To: (.*)$/m.exec(mail)?.[1] ?? '').toSorted()).toEqual(READERS.toSorted());
      for (const mail of mails)
        expect(mail).toMatch(/from shop\.example\.com[^]*with ESMTPS[^]*Zo=C3=AB,\n\.\nThey ring/);
      expect(postfix.log()).toContain('Message delivery request rate limit exceeded');
      expect(await request('/suppressions')).toMatchObject({ newest: [{ address: 'unknown@list.example' }] });
      const { newest }: { newest: { to: string; reason: string }[] } = await request('/dead-letters');
      expect(Object.fromEntries(newest.map(({ to, reason }) => [to, reason]))).toEqual({
        'unknown@list.example': expect.stringContaining('User unknown'),
        'blocked@list.example': expect.stringContaining('Administrative prohibition'),
        'ada@elsewhere.example': expect.stringContaining('Relay access denied'),
      });
    },
    3 * TIMEOUT_MS,
  );
});
