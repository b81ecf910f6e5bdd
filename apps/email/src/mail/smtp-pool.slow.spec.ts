import { afterEach, expect, it, jest } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { MailServer } from '../../test/mail-server.js';
import { SmtpPool } from './smtp-pool.js';

let server: MailServer;
let pool: SmtpPool;

async function start(options: Parameters<typeof MailServer.start>[0], toUrl = (url: string) => url): Promise<void> {
  server = await MailServer.start(options);
  pool = new SmtpPool(toUrl(server.url));
}
afterEach(async () => {
  jest.restoreAllMocks();
  pool.onApplicationShutdown();
  await server.close();
});

const send = (to = 'ada@a.example') => pool.send({ from: 'shop@example.com', to, subject: 'Hi', text: 'Hi.' });
/** Server options that enable STARTTLS. The server then offers its built-in certificate, which no client trusts. */
const STARTTLS = { disabledCommands: [] };

it.each<[string, object, (url: string) => string]>([
  ['requireTLS without STARTTLS', {}, (url) => `${url}?requireTLS=true`],
  ['an untrusted certificate after STARTTLS', STARTTLS, (url) => url],
  ['an untrusted certificate', { secure: true }, (url) => url.replace('smtp', 'smtps')],
  ['smtps on a plain port', {}, (url) => url.replace('smtp', 'smtps')],
  ['smtp on a port with TLS', { secure: true }, (url) => `${url}?greetingTimeout=200`],
])('%s sends nothing, and is an outage that names TLS', async (_, options, toUrl) => {
  await start(options, (url) => toUrl(url.replace('//', '//shop:secret@')));
  const error = await send().catch((reason) => reason);
  expect(error).toMatchObject({ scope: 'connection', message: expect.stringMatching(/TLS failed|expects TLS/) });
  expect(error.message).not.toContain('secret');
  expect(server.mails).toEqual([]);
});

it.each([
  ['?ignoreTLS=true', false],
  ['/?requireTLS=true&tls.rejectUnauthorized=false', true],
])('follows the options %s', async (query, secure) => {
  await start(STARTTLS, (url) => `${url}${query}&name=shop.example.com`);
  await send();
  expect(server.sessions).toMatchObject([{ secure, hostNameAppearsAs: 'shop.example.com' }]);
});

it.each(['a\u200bb@a.example', '"a<b>"@a.example'])(
  'fails only the e-mail to %j, which nodemailer refuses',
  async (to) => {
    await start({});
    await expect(send(to)).rejects.toMatchObject({ scope: 'message', isPermanent: true });
  },
);

it('names EMAIL_FROM, and fails no e-mail, if nodemailer refuses the sender', async () => {
  await start({});
  const error = await pool.send({ from: '"Shop <shop@example.com>"', to: 'ada@a.example' }).catch((reason) => reason);
  expect(error).toMatchObject({ scope: 'account', isPermanent: false, message: expect.stringContaining('EMAIL_FROM') });
});

it('logs in with a percent-encoded password', async () => {
  const logins: unknown[] = [];
  await start(
    { onAuth: ({ username, password }, _, done) => done(null, { user: logins.push([username, password]) }) },
    (url) => url.replace('//', '//shop@example.com:a%2Fb:c+%2541@'),
  );
  await send();
  expect(logins).toEqual([['shop@example.com', 'a/b:c+%41']]);
});

it('has one connection per concurrent e-mail, and leaves maxConnections to the worker’s concurrency', async () => {
  await start({}, (url) => `${url}?maxConnections=2`);
  for (let round = 0; round < 5; round++) await Promise.all([send(), send(), send()]);
  expect(server.sessions).toHaveLength(3);
});

it('applies rateLimit to all connections together', async () => {
  await start({}, (url) => `${url}?rateLimit=2&rateDelta=600`);
  const sinceMs = performance.now();
  await Promise.all(Array.from({ length: 5 }, () => send()));
  expect(performance.now() - sinceMs).toBeGreaterThan(1_150);
});

it.each(['451 4.7.1 try again later', '421 too many messages', '550 too many messages in this session'])(
  'continues on a new connection when the server replies "%s" after two e-mails',
  async (reply) => {
    await start({});
    server.connectionLimit = { mails: 2, reply };
    for (let index = 0; index < 6; index++) await send();
    expect({ mails: server.mails.length, connections: server.sessions.length }).toEqual({ mails: 6, connections: 3 });
  },
);

it('rejects an e-mail that an LMTP server rejects after its data', async () => {
  await start({ lmtp: true }, (url) => `${url}?lmtp=true`);
  server.failures.set('DATA', '552 5.2.2 mailbox full');
  await expect(send()).rejects.toMatchObject({ replyCode: 552, scope: 'message' });
});

it('reports an e-mail whose reply is late, and ends it at shutdown without sending it again', async () => {
  await start({});
  await send();
  server.beforeReply = new Promise(() => {});
  const sending = send();
  await until('the server has it', () => server.mails.length === 2);
  expect(pool.problem).toBeUndefined();
  jest.spyOn(performance, 'now').mockReturnValue(performance.now() + 30_000);
  expect(pool.problem).toMatch(/has waited 3\d s/);
  pool.onApplicationShutdown();
  await expect(sending).rejects.toMatchObject({ scope: 'connection' });
  expect(server.mails).toHaveLength(2);
});
