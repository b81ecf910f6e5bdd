import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type SendMailOptions, createTransport } from 'nodemailer';
import { Inbox } from './inbox.js';

describe('the inbox', () => {
  let inbox: Inbox;
  beforeAll(async () => {
    inbox = await Inbox.start('127.0.0.1', 0, 0);
  });
  afterAll(() => inbox.close());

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
