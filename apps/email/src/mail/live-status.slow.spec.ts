import 'reflect-metadata';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { MailServer } from '../../test/mail-server.js';
import { AppModule } from '../app.module.js';
import { emailConfig } from '../config.js';
import { type LiveStatus, LiveStatusReader } from './live-status.js';

let server: MailServer;
let bus: TestBus;
let app: NestFastifyApplication;

beforeAll(async () => {
  server = await MailServer.start();
  bus = await createTestBus();
  const config = emailConfig({ SMTP_URL: server.url });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  await app.listen(0, '127.0.0.1');
});
afterAll(async () => {
  await app.close();
  await server.close();
});

/** Reads the first event from the URL that the page's script subscribes to. */
async function firstStatus(): Promise<LiveStatus> {
  const script = (await app.inject('/page.js')).body;
  const source = /new EventSource\('(.+?)'\)/.exec(script)?.[1];
  const controller = new AbortController();
  const { body } = await fetch(`${await app.getUrl()}${source}`, { signal: controller.signal });
  let text = '';
  for await (const bytes of body!) {
    text += Buffer.from(bytes).toString();
    if (/^data: .*\n/m.test(text)) break;
  }
  controller.abort();
  return JSON.parse(/^data: (.*)$/m.exec(text)![1]!) as LiveStatus;
}

it('reports the outcome of each e-mail to the page', async () => {
  server.rejections.set('gone@a.example', '550 5.1.1 no such mailbox');
  const items = [{ product: 'bell', quantity: 1, price: 2 }];
  for (const [id, email] of [
    ['1', 'ada@a.example'],
    ['2', 'gone@a.example'],
    ['3', 'gone@a.example'],
  ] as const) {
    await app.inject({ method: 'POST', url: '/orders', payload: { id, email, name: 'Ada', items } });
    await bus.idle();
  }
  const status = await firstStatus();
  expect(status).toMatchObject({ waiting: 0, sent: 1, died: 1, leftOut: 1, awaySinceMs: null, listVersion: 1 });
  expect(status.steps.map(({ step }) => step)).toContain('DIED');
  expect((await app.inject('/dead-letters')).json()).toMatchObject({
    count: 1,
    newest: [{ to: 'gone@a.example', reason: 'SMTP 550 5.1.1 no such mailbox' }],
  });
  expect((await app.inject('/suppressions')).json()).toMatchObject({ count: 1, newest: [{ reason: 'BOUNCED' }] });
  await app.inject({ method: 'DELETE', url: '/suppressions?address=gone@a.example&reason=BOUNCED' });
  server.rejections.clear();
  expect((await app.inject({ method: 'POST', url: '/dead-letters/redrive' })).json()).toMatchObject({ redriven: 1 });
  await bus.idle();
  expect(server.subjects('gone@a.example')).toEqual(['Your order 2']);
});

it('serves a page with every element that its script fills', async () => {
  const { statusCode, headers, body } = await app.inject('/');
  expect([statusCode, headers['content-type']]).toEqual([200, 'text/html; charset=utf-8']);
  const [, script = ''] = /<script src="(.+?)"/.exec(body) ?? [];
  const { body: code } = await app.inject(script);
  const status = await firstStatus();
  const shown = Object.keys(status).filter((name) => code.includes(`'${name}'`));
  expect(shown).toEqual(['waiting', 'sent', 'retried', 'died', 'leftOut', 'steps']);
  const filled = [...code.matchAll(/(?:byId|fill)\('(\w+)'/g)].map(([, id]) => id);
  const ids = [...body.matchAll(/ id="(\w+)"/g)].map(([, id]) => id);
  expect(ids).toEqual(expect.arrayContaining([...shown, ...filled]));
});

it('groups the e-mails of a newsletter into one line', async () => {
  const recipients = Array.from({ length: 12 }, (_, index) => `reader-${index}@a.example`);
  await app.inject({ method: 'POST', url: '/newsletters', payload: { subject: 'Bells', text: 'Ding.', recipients } });
  await bus.idle({ timeoutMs: 20_000 });
  const { steps } = await app.get(LiveStatusReader).read();
  const ofBells = steps.filter(({ subject }) => subject === 'Bells').map(({ step, others }) => [step, others]);
  expect(ofBells).toEqual([['SENT', 11]]);
});
