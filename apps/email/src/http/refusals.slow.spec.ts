import 'reflect-metadata';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import { Bus } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { AppModule } from '../app.module.js';
import { emailConfig } from '../config.js';
import { SendEmail } from '../contracts.js';
import { UnsubscribeLinks } from '../recipients/unsubscribe-links.js';

let app: NestFastifyApplication;

/** The workers are paused, so nothing connects to the mail server. */
async function start(environment = {}) {
  const bus = await createTestBus({ engine: embedded({ memory: true }) });
  const imports = [AppModule.with(emailConfig(environment))];
  const module = await bus.override(Test.createTestingModule({ imports })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  await app.init();
  await app.get(Bus).group(SendEmail).drain();
}
afterEach(() => app.close());

const post = (url: string, payload: object, headers = {}) => app.inject({ method: 'POST', url, payload, headers });
const NEWSLETTER = { subject: 'Bells', text: 'Ding.', recipients: ['ada@a.example'] };

it('serves the hosts of EMAIL_ALLOWED_HOSTS, and the public routes under any host and origin', async () => {
  await start({ EMAIL_ALLOWED_HOSTS: 'mail.internal, Email', EMAIL_BOUNCES_TOKEN: 'secret' });
  const under = async (host: string) => (await app.inject({ url: '/suppressions', headers: { host } })).statusCode;
  const foreign = { host: 'news.example', origin: 'https://webmail.example', 'sec-fetch-site': 'cross-site' };
  const { pathname, search } = new URL(app.get(UnsubscribeLinks).create('ada@a.example'));
  expect({
    listed: [await under('mail.internal'), await under('email:3001')],
    unlisted: await under('other.example'),
    unsubscribe: (await post(pathname + search, {}, foreign)).statusCode,
    bounces: (await post('/bounces?token=secret', [], foreign)).statusCode,
    metrics: (await app.inject({ url: '/metrics', headers: foreign })).statusCode,
  }).toEqual({ listed: [200, 200], unlisted: 403, unsubscribe: 200, bounces: 204, metrics: 200 });
});

it.each(['/bounces', '/bounces?token='])('refuses %s while no token is configured', async (url) => {
  await start();
  expect((await post(url, [{ email: 'ada@a.example', event: 'bounce' }])).json()).toMatchObject({
    statusCode: 403,
    message: expect.stringContaining('EMAIL_BOUNCES_TOKEN'),
  });
});

it.each([undefined, 'http://news.localhost'])(
  'rejects a newsletter through a remote mail server if EMAIL_PUBLIC_URL is %s, but accepts other e-mails',
  async (publicUrl) => {
    await start({ SMTP_URL: 'smtp://mail.invalid', EMAIL_PUBLIC_URL: publicUrl });
    expect((await post('/newsletters', NEWSLETTER)).json()).toMatchObject({
      statusCode: 409,
      message: expect.stringContaining('set EMAIL_PUBLIC_URL'),
    });
    expect((await post('/emails', { to: 'ada@a.example', subject: 'Hi', text: 'Hi.' })).statusCode).toBe(202);
    expect(await app.get(Bus).jobs(SendEmail).counts()).toMatchObject({ waiting: 1 });
  },
);

it('accepts a newsletter through a remote mail server if its links are public', async () => {
  await start({ SMTP_URL: 'smtp://mail.invalid', EMAIL_PUBLIC_URL: 'https://news.example' });
  expect((await post('/newsletters', NEWSLETTER)).json()).toMatchObject({ queued: 1, warnings: [] });
});

it.each([
  ['fields', Object.fromEntries(Array.from({ length: 6_000 }, (_, n) => [`k${n}`, 1]))],
  ['nested fields', { attachments: Array.from({ length: 2_000 }, () => ({ a: 1, b: 2 })) }],
  ['items', { attachments: Array.from({ length: 6_000 }, () => ({})) }],
])('refuses thousands of %s before it validates them', async (_, fields) => {
  await start();
  expect((await post('/newsletters', { ...NEWSLETTER, ...fields })).json()).toMatchObject({
    statusCode: 400,
    message: expect.stringContaining('more than 5000 fields and items'),
  });
});
