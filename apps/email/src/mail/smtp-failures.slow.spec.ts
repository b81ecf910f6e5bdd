import 'reflect-metadata';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { Bus, TrunklineError } from 'trunkline';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { until } from '@trunkline/test-support';
import { MailServer } from '../../test/mail-server.js';
import { AppModule } from '../app.module.js';
import { emailConfig } from '../config.js';
import { EmailSent, SendEmail } from '../contracts.js';
import { LiveStatusReader } from './live-status.js';

const ADDRESS = 'sender.relay@a.example';
const UNVERIFIED =
  '554 Message rejected: Email address is not verified. The following identities failed the check in region EU-WEST-1:';
const NOT_AUTHORIZED = "554 Access denied: User `mailer' is not authorized to perform `ses:SendRawEmail'";
type Command = Parameters<MailServer['failures']['set']>[0] | 'RCPT TO';

let server: MailServer;
let bus: TestBus;
let app: NestFastifyApplication;

beforeEach(async () => {
  server = await MailServer.start();
  bus = await createTestBus();
  const config = emailConfig({ EMAIL_BOUNCES_TOKEN: 'secret', SMTP_URL: server.url.replace('//', '//shop:secret@') });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  await app.init();
});
afterEach(async () => {
  await app.close();
  await server.close();
});

function reply(command: Command, text: string): void {
  if (command === 'RCPT TO') server.rejections.set(ADDRESS, text);
  else server.failures.set(command, text);
}
const send = (subject: string) =>
  app.inject({ method: 'POST', url: '/emails', payload: { to: ADDRESS, subject, text: 'Hello.' } });
const health = async () => (await app.inject('/health/ready')).json();
const suppressed = async (): Promise<number> => (await app.inject('/suppressions')).json().count;

it.each<[Command, string]>([
  ['CONNECT', '554 5.7.1 no service for this client'],
  ['CONNECT', '421 4.7.0 too many connections'],
  ['MAIL FROM', '421 closing'],
  ['RCPT TO', '421 4.3.2 shutting down'],
  ['AUTH', '535 5.7.8 bad credentials'],
  ['AUTH', '454 4.7.0 temporary authentication failure'],
  ['MAIL FROM', '530 5.7.0 authentication required'],
  ['MAIL FROM', '553 5.1.8 unknown domain'],
  ['RCPT TO', '553 5.1.8 unknown domain'],
  ['RCPT TO', '550 5.1.0 <shop@example.com>: Sender address rejected: User unknown'],
  ['RCPT TO', '550 Sender verify failed'],
  ['RCPT TO', '530 authentication required'],
  ['DATA', '550 5.4.5 daily sending limit exceeded'],
  ['DATA', '554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException'],
  ['RCPT TO', '550 Sending limit exceeded'],
  ['DATA', `${UNVERIFIED} shop@example.com`],
  ['DATA', `${UNVERIFIED} ${ADDRESS}, Trunkline Shop <Shop@example.com>`],
  ['DATA', '554 Message rejected: Sending paused for this account.'],
  ['DATA', NOT_AUTHORIZED],
  ['DATA', `${NOT_AUTHORIZED} on resource \`arn:aws:ses:eu-west-1:1:identity/shop@example.com'`],
  ['DATA', '550 The from address does not match a verified Sender Identity.'],
])('%s rejected with "%s" is an outage: e-mails wait in order, and health gives the reason', async (command, text) => {
  reply(command, text);
  await send('first');
  await send('second');
  await until('the breaker is open', async () => {
    await bus.time.advance(1_000);
    return (await health()).status !== 'up' || (await bus.deadLetters(SendEmail)).length > 0;
  });
  expect(await health()).toMatchObject({ status: 'degraded', reason: expect.stringContaining(text) });
  expect((await app.inject('/health/serving')).json()).toEqual({ status: 'up' });
  expect((await app.get(LiveStatusReader).read()).awaySinceMs).not.toBeNull();
  server.rejections.clear();
  server.failures.clear();
  await until('both are sent', async () => {
    await bus.time.advance(1_000);
    return server.mails.length === 2 && (await health()).status === 'up';
  });
  expect(server.subjects(ADDRESS)).toEqual(['first', 'second']);
  expect([await bus.deadLetters(SendEmail), await suppressed()]).toEqual([[], 0]);
});

it.each<[Command, string, number]>([
  ['RCPT TO', `550 5.1.1 <${ADDRESS}>: Recipient address rejected`, 1],
  ['RCPT TO', '550 5.2.1 mailbox disabled', 1],
  ['RCPT TO', `550 no such user: ${ADDRESS}`, 1],
  ['RCPT TO', '552 5.2.2 mailbox full', 0],
  ['RCPT TO', '552 5.2.3 message too long for this mailbox', 0],
  ['RCPT TO', '550 relay not permitted', 0],
  ['RCPT TO', '550 Administrative prohibition', 0],
  ['RCPT TO', '503 bad sequence of commands', 0],
  ['MAIL FROM', '552 5.3.4 message too big', 0],
  ['DATA', '552 5.2.3 message too long', 0],
  ['DATA', '550 5.1.1 unknown address in a header', 0],
  ['DATA', `${UNVERIFIED} ${ADDRESS}`, 0],
  ['DATA', `${UNVERIFIED} workshop@example.com`, 0],
  ['DATA', `${NOT_AUTHORIZED} on resource \`arn:aws:ses:eu-west-1:1:identity/${ADDRESS}'`, 0],
])('%s rejected with "%s" dead-letters the e-mail and suppresses %i addresses', async (command, text, count) => {
  reply(command, text);
  await send('first');
  await bus.idle();
  expect([(await bus.deadLetters(SendEmail)).length, await suppressed()]).toEqual([1, count]);
  expect((await health()).status).toBe('up');
});

it.each(['451 4.7.1 try again later', '450 4.2.0 greylisted', '421 4.7.0 too many messages for this domain'])(
  'a domain that defers with "%s" delays only itself',
  async (text) => {
    const deferred = ['a', 'b', 'c', 'd'].map((name) => `${name}@slow.example`);
    for (const address of deferred) server.rejections.set(address, text);
    await app.inject({
      method: 'POST',
      url: '/newsletters',
      payload: { subject: 'Bells', text: 'Ding.', recipients: deferred },
    });
    await until('health reports it', async () => {
      await bus.time.advance(1_000);
      return (await health()).status !== 'up';
    });
    expect(await health()).toMatchObject({ status: 'degraded', reason: `SMTP defers e-mails: ${text}` });
    await send('first');
    await until('another domain gets its e-mail without a delay', () => server.mails.length === 1);
    server.rejections.clear();
    await until('the deferred e-mails are sent', async () => {
      await bus.time.advance(1_000);
      return server.mails.length === 5;
    });
  },
);

it.each([
  ['ENGINE_UNAVAILABLE', 1],
  ['INVALID_PAYLOAD', 0],
] as const)('sends an e-mail once although publishing its event fails with %s', async (code, events) => {
  jest.spyOn(app.get(Bus), 'publish').mockRejectedValueOnce(new TrunklineError(code, 'failed'));
  await send('first');
  await until('its job has completed', async () => {
    await bus.time.advance(1_000);
    return (await app.get(LiveStatusReader).read()).sent === 1;
  });
  expect(server.subjects(ADDRESS)).toEqual(['first']);
  expect(await Array.fromAsync(app.get(Bus).history(EmailSent))).toHaveLength(events);
});

it("suppresses no address for a provider's bounce that names another cause", async () => {
  const reasons = ['552 5.2.2 mailbox full', '550 5.7.1 rejected', 'Daily limit exceeded', '550 5.1.1 unknown'];
  const payload = reasons.map((reason, index) => ({ email: `reader-${index}@a.example`, event: 'bounce', reason }));
  await app.inject({ method: 'POST', url: '/bounces?token=secret', payload });
  await bus.idle();
  await until('one is suppressed', suppressed);
  expect((await app.inject('/suppressions')).json().newest).toMatchObject([{ address: 'reader-3@a.example' }]);
});
