import 'reflect-metadata';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { ValidationPipe } from '@nestjs/common';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { MailServer } from '../../test/mail-server.js';
import { AppModule } from '../app.module.js';
import { emailConfig } from '../config.js';
import { SendEmail } from '../contracts.js';

let server: MailServer;
let bus: TestBus;
let app: NestFastifyApplication;

beforeEach(async () => {
  server = await MailServer.start();
  bus = await createTestBus();
  const config = emailConfig({ SMTP_URL: server.url, EMAIL_BOUNCES_TOKEN: 'secret', EMAIL_DOMAIN_PER_SECOND: '10' });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true }));
  await app.init();
});
afterEach(async () => {
  await app.close();
  await server.close();
});

const items = [{ product: 'bell', quantity: 1, price: 2 }];

async function post(url: string, payload: object | string, type = 'application/json'): Promise<number> {
  const { statusCode } = await app.inject({ method: 'POST', url, payload, headers: { 'content-type': type } });
  await bus.idle();
  return statusCode;
}
const order = (id: string, email: string): Promise<number> => post('/orders', { id, email, name: 'Ada', items });
const newsletter = (id: string, ...recipients: string[]): Promise<number> =>
  post('/newsletters', { id, subject: `News ${id}`, text: 'Bells.', recipients });

it('one-click unsubscribe stops newsletters but not order confirmations', async () => {
  expect(await newsletter('1', 'ada@example.com', 'bob@example.com')).toBe(202);
  const list = server.mails[0]!.headerLines.map(({ line }) => line);
  expect(list).toContain('List-Unsubscribe-Post: List-Unsubscribe=One-Click');
  const link = /<(.*)>/.exec(list.find((line) => line.startsWith('List-Unsubscribe:'))!)![1]!;
  const { pathname, search, searchParams } = new URL(link);
  const url = pathname + search;
  const name = searchParams.get('address')!;
  expect((await app.inject(url)).body).toContain('<button>Unsubscribe</button>');
  await newsletter('2', 'ada@example.com', 'bob@example.com'); // A GET from a link scanner has changed nothing.
  expect(server.subjects(name)).toEqual(['News 1', 'News 2']);
  expect(await post(url.replace('signature=', 'signature=x'), 'a=b', 'multipart/form-data; boundary=x')).toBe(403);
  const form = '--x\r\nContent-Disposition: form-data; name="List-Unsubscribe"\r\n\r\nOne-Click\r\n--x--\r\n';
  expect(await post(url, form, 'multipart/form-data; boundary=x')).toBe(200);
  await newsletter('3', 'ada@example.com', 'bob@example.com');
  await order('o-1', name);
  expect(server.subjects(name)).toEqual(['News 1', 'News 2', 'Your order o-1']);
  const other = name === 'ada@example.com' ? 'bob@example.com' : 'ada@example.com';
  expect(server.subjects(other)).toEqual(['News 1', 'News 2', 'News 3']);
});

it('suppresses an unknown mailbox, but not an address whose server blocks the sender', async () => {
  server.rejections.set('gone@a.example', '550 5.1.1 no such mailbox');
  server.rejections.set('shy@b.example', '554 5.7.1 your network is blocked');
  for (const address of ['gone@a.example', 'shy@b.example']) await order(`first-${address[0]}`, address);
  expect(await bus.deadLetters(SendEmail)).toHaveLength(2);
  server.rejections.clear();
  for (const address of ['gone@a.example', 'shy@b.example']) await order(`second-${address[0]}`, address);
  expect([server.subjects('gone@a.example'), server.subjects('shy@b.example')]).toEqual([[], ['Your order second-s']]);
});

it('suppresses the bounces and complaints that a provider posts to the webhook', async () => {
  const events = [
    { email: 'Late@a.example', event: 'bounce', type: 'bounce', reason: '550 unknown', timestamp: 1 },
    { email: 'blocked@b.example', event: 'bounce', type: 'blocked' },
    { email: 'cross@c.example', event: 'spamreport' },
    { email: 'fine@d.example', event: 'delivered' },
  ];
  expect(await post('/bounces', events)).toBe(403);
  expect(await post('/bounces?token=secret', events)).toBe(204);
  const all = ['late@a.example', 'blocked@b.example', 'cross@c.example', 'fine@d.example'];
  await newsletter('1', ...all);
  for (const [index, address] of all.entries()) await order(`o-${index}`, address);
  expect(all.map((address) => server.subjects(address))).toEqual([
    [],
    ['News 1', 'Your order o-1'],
    ['Your order o-2'],
    ['News 1', 'Your order o-3'],
  ]);
});

it('applies the valid events of a batch that also has malformed ones', async () => {
  const events = [
    { email: 'not an address', event: 'bounce' },
    { email: 'first@a.example', event: 'bounce', reason: 'x'.repeat(5_000) },
    null,
    'bounce',
    [{ email: 'nested@a.example', event: 'bounce' }],
    { event: 'account_status_change' },
    { email: '\uD800@a.example', event: 'bounce' },
    { email: 'unclear@a.example', event: 'bounce', type: 7 },
    { email: 'second@a.example', event: 'spamreport', type: null, reason: null },
    { email: 'third@a.example', event: 'bounce', reason: { code: 550 } },
  ];
  expect(await post('/bounces?token=secret', events)).toBe(204);
  const { newest } = (await app.inject('/suppressions')).json<{ newest: { address: string; detail: string }[] }>();
  expect(newest.map(({ address }) => address).toSorted()).toEqual(
    ['first', 'second', 'third'].map((name) => `${name}@a.example`),
  );
  expect(Math.max(...newest.map(({ detail }) => detail.length))).toBeLessThan(1_100);
  expect(await post('/bounces?token=secret', { email: 'alone@a.example', event: 'bounce' })).toBe(400);
});

it('limits the rate per domain without delaying other domains', async () => {
  await newsletter('1', ...Array.from({ length: 12 }, (_, index) => `${index}@big.example`), 'e@small.example');
  expect(server.mails).toHaveLength(11);
  expect(server.subjects('e@small.example')).toEqual(['News 1']);
  await bus.time.advance(1_000);
  await bus.idle();
  expect(server.mails).toHaveLength(13);
});
