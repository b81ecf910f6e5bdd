import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type SendMailOptions, createTransport } from 'nodemailer';
import { Inbox } from './inbox.js';
import { MailFolder } from './mail-folder.js';

describe('the inbox', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-inbox-'));
  let inbox: Inbox;
  beforeAll(async () => {
    inbox = await Inbox.start({ host: '127.0.0.1', inboxPort: 0, inboxHosts: [], dataDir });
  });
  afterAll(async () => {
    await inbox.close();
    rmSync(dataDir, { recursive: true, force: true });
  });

  const send = (to: string, subject: string, attachments: SendMailOptions['attachments'] = []): Promise<unknown> => {
    const transport = createTransport({ host: '127.0.0.1', port: inbox.smtpPort });
    return transport
      .sendMail({ from: 'a@example.com', to, subject, text: 'Hello', attachments })
      .finally(() => transport.close());
  };

  it('stores an e-mail received over SMTP and resolves a waiting caller', async () => {
    const waiting = inbox.waitFor(({ subject }) => subject === 'one', AbortSignal.timeout(5_000));
    await send('b@example.com', 'one');
    expect(await waiting).toMatchObject({ to: 'b@example.com', text: 'Hello\n' });
  });

  it('accepts an attachment of 50 MB, the highest EMAIL_ATTACHMENT_BYTES_MAX', async () => {
    await send('b@example.com', 'large', [{ filename: 'plan.pdf', content: Buffer.alloc(50_000_000) }]);
    expect(inbox.mails.at(-1)?.attachments).toMatchObject([{ name: 'plan.pdf', bytes: 50_000_000 }]);
  }, 60_000);

  it('keeps the newest 1,000 e-mails and their count for the next start, even after a kill during a write', async () => {
    await send('b@example.com', 'kept');
    const dir = join(dataDir, 'full');
    const folder = new MailFolder(dir);
    for (let number = 1; number <= 1_002; number++) folder.add({ ...inbox.mails.at(-1)!, id: String(number) });
    expect(readdirSync(dir)).toHaveLength(1_000);
    writeFileSync(join(dir, '1003.json'), '{"id":');
    const { count, mails } = new MailFolder(dir);
    expect({ count, first: mails[0]?.id, mails }).toEqual({ count: 1_002, first: '3', mails: folder.mails });
  });

  it('rejects bounce addresses always, busy addresses twice and blocked addresses once', async () => {
    await expect(send('bounce@example.com', 'two')).rejects.toMatchObject({ responseCode: 550 });
    await expect(send('busy@example.com', 'three')).rejects.toMatchObject({ responseCode: 450 });
    await expect(send('busy@example.com', 'three')).rejects.toMatchObject({ responseCode: 450 });
    await send('busy@example.com', 'three');
    await expect(send('blocked@example.com', 'three')).rejects.toMatchObject({ responseCode: 554 });
    await send('blocked@example.com', 'three');
    expect(inbox.mails.filter(({ subject }) => subject === 'three')).toHaveLength(2);
  });
});
