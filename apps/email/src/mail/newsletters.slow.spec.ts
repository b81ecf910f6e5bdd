import 'reflect-metadata';
import { create } from '@bufbuild/protobuf';
import { ValidationPipe } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { Bus } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { until } from '@trunkline/testing';
import { MailServer } from '../../test/mail-server.js';
import { AppModule } from '../app.module.js';
import { RequestEmail } from '../compat/earlier-queues.js';
import { emailConfig } from '../config.js';
import { QueryFinished, SendEmail } from '../contracts.js';
import { SuppressionReason } from '../gen/trunkline/email/v1/email_pb.js';
import { QueryFinishedSchema } from '../gen/trunkline/query/v1/query_pb.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { LiveStatusReader } from './live-status.js';

let server: MailServer;
let app: NestFastifyApplication;

async function start(
  jobStore: boolean | ReturnType<typeof embedded>,
  environment = {},
  isUpgraded = false,
): Promise<void> {
  server = await MailServer.start();
  const engine = typeof jobStore === 'boolean' ? embedded({ memory: true, client: { jobStore } }) : jobStore;
  const bus = await createTestBus({ engine });
  const config = emailConfig({ SMTP_URL: server.url, EMAIL_CONCURRENCY: '1', ...environment });
  const module = await bus.override(Test.createTestingModule({ imports: [AppModule.with(config)] })).compile();
  app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useGlobalPipes(new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true }));
  if (isUpgraded) app.get(Bus).declare([RequestEmail]);
  await app.init();
}
afterEach(async () => {
  await app.close();
  await server.close();
});

const post = (url: string, payload: object) => app.inject({ method: 'POST', url, payload });
const newsletter = (recipients: string[], more = {}) =>
  post('/newsletters', { id: 'n-1', subject: 'Bells', text: 'Ding.', recipients, ...more });
const live = () => app.get(LiveStatusReader).read();

describe('on the job store', () => {
  it('a confirmation overtakes a newsletter', async () => {
    await start(true);
    const workers = app.get(Bus).group(SendEmail);
    await workers.drain();
    await newsletter(Array.from({ length: 20 }, (_, index) => `reader-${index}@a.example`));
    const items = [{ product: 'bell', quantity: 1, price: 2 }];
    await post('/orders', { id: '1', email: 'ada@a.example', name: 'Ada', items });
    await until('all are queued', async () => (await live()).waiting === 21);
    await workers.resume();
    await until('one is sent', () => server.mails.length > 0);
    expect(server.mails[0]!.subject).toBe('Your order 1');
  });

  it('a confirmation overtakes a newsletter that waits for the rate of their domain, and that rate holds', async () => {
    await start(true, { EMAIL_CONCURRENCY: '10', EMAIL_DOMAIN_PER_SECOND: '2' });
    const sinceMs = performance.now();
    await newsletter(Array.from({ length: 100 }, (_, index) => `reader-${index}@a.example`));
    await until('the limit is reached', () => server.mails.length >= 2);
    const items = [{ product: 'bell', quantity: 1, price: 2 }];
    for (const id of ['1', '2']) await post('/orders', { id, email: `ada-${id}@a.example`, name: 'Ada', items });
    const confirmations = () => server.mails.filter(({ subject }) => subject?.startsWith('Your order')).length;
    await until('both are sent', () => confirmations() === 2 || server.mails.length > 12);
    expect(confirmations()).toBe(2);
    expect(server.mails.length).toBeLessThanOrEqual(2 * Math.ceil((performance.now() - sinceMs) / 1_000));
  });

  it('a newsletter is counted by outcome, and reported after its last e-mail', async () => {
    await start(true);
    server.rejections.set('gone@a.example', '550 5.1.1 no such mailbox');
    const suppressions = app.get(SuppressionList);
    await suppressions.add('left@a.example', SuppressionReason.UNSUBSCRIBED, '');
    await until('it is suppressed', () => suppressions.find('left@a.example', false));
    expect((await app.inject('/newsletters/n-1')).statusCode).toBe(404);
    const recipients = ['ada', 'gone', 'left', 'bob', 'ada'].map((name) => `${name}@a.example`);
    expect((await newsletter(recipients, { reportTo: 'editor@a.example' })).statusCode).toBe(202);
    const report = await until('the report', () => server.mails.find(({ subject }) => subject === 'Report: Bells'));
    expect(report.text).toContain('2 sent, 1 failed, 1 suppressed');
    const status = (await app.inject('/newsletters/n-1')).json();
    expect(status).toEqual({ isFinished: true, waiting: 0, sent: 2, failed: 1, suppressed: 1 });
  });

  it('a list is personalized, and its fields stay text', async () => {
    await start(true);
    const name = '<b>$& {{email}} <%= 1 %> =?utf-8?Q?x?=';
    const form = new FormData();
    form.set('list', new Blob([`email;name\nnobody;Bob\nada@a.example;"${name}\r\nBcc: eve@a.example"`]));
    form.set('subject', 'For {{name}}');
    form.set('text', 'Dear {{name}},\n\nDing.');
    const body = new Response(form);
    const request = { headers: Object.fromEntries(body.headers), payload: Buffer.from(await body.arrayBuffer()) };
    const response = await app.inject({ method: 'POST', url: '/newsletters/csv', ...request });
    expect(response.json()).toMatchObject({ accepted: 1, rejected: 1, errors: [{ line: 2 }] });
    const { subject, text, html, bcc } = await until('it is sent', () => server.mails[0]);
    expect({ subject, bcc }).toEqual({ subject: `For ${name} Bcc: eve@a.example`, bcc: undefined });
    expect(text).toContain(`Dear ${name}`);
    expect(html).toMatch(/<p>Dear &lt;b&gt;\$&amp; \{\{email.*<p>Ding/s);
  });

  it('a cancelled newsletter stops, is reported, and cannot be continued', async () => {
    await start(true, { EMAIL_DOMAIN_PER_SECOND: '1' });
    const cancel = () => app.inject({ method: 'DELETE', url: '/newsletters/n-1' });
    expect((await cancel()).statusCode).toBe(404);
    await newsletter(
      Array.from({ length: 50 }, (_, index) => `reader-${index}@a.example`),
      { reportTo: 'editor@b.example' },
    );
    const status = (await cancel()).json();
    expect(status).toMatchObject({ isCancelled: true, isFinished: true, suppressed: 50 - status.sent });
    const report = await until('the report', () => server.mails.find(({ subject }) => subject === 'Report: Bells'));
    expect(report.text).toContain('was cancelled');
    expect((await newsletter(['ada@a.example'])).statusCode).toBe(409);
  });

  it('a repeated newsletter reaches only its new readers, even if the store has forgotten the others', async () => {
    await start(true);
    await newsletter(['ada@a.example']);
    await until('its job is forgotten', () => app.get(Bus).jobs(SendEmail).clean({ state: 'completed' }));
    expect((await newsletter(['ada@a.example', 'bob@a.example'])).statusCode).toBe(202);
    await until('nothing waits', async () => (await live()).waiting === 0);
    expect((await app.inject('/newsletters/n-1')).json()).toMatchObject({ sent: 2 });
    expect(app.get(Bus).contracts).not.toContain(RequestEmail);
  });

  it('requests with one id reach each of their recipients', async () => {
    await start(true);
    const recipients = ['ada@a.example', 'bob@a.example'];
    for (const to of [...recipients, ...recipients]) await post('/emails', { id: '1', to, subject: 'Hi', text: 'Hi.' });
    await until('nothing waits', async () => (await live()).waiting === 0);
    expect(recipients.map((to) => server.subjects(to))).toEqual([['Hi'], ['Hi']]);
  });

  it('with the queues of 0.3.0, a repeated newsletter is rejected once the store has forgotten its readers', async () => {
    await start(true, {}, true);
    server.rejections.set('gone@a.example', '550 5.1.1 no such mailbox');
    const jobs = app.get(Bus).jobs(SendEmail);
    const status = async () => (await app.inject('/newsletters/n-1')).json();
    await newsletter(['ada@a.example', 'gone@a.example']);
    await until('it has finished', async () => (await status()).isFinished);
    await jobs.clean({ state: 'failed' });
    expect((await newsletter(['ada@a.example', 'bob@a.example'])).statusCode).toBe(202);
    await until('both are sent', async () => (await status()).sent === 2);
    await jobs.clean({ state: 'completed' });
    const repeated = await newsletter(['ada@a.example']);
    expect(repeated.json()).toMatchObject({ statusCode: 409, message: expect.stringContaining('forgotten') });
    expect(await status()).toMatchObject({ waiting: 0, sent: 2 });
  });

  it('two newsletters reach their readers although their ids and addresses join to the same text', async () => {
    await start(true);
    await newsletter(['de-info@a.example'], { id: 'news' });
    for (const _ of ['first', 'repeated']) {
      await newsletter(['info@a.example'], { id: 'news-de' });
      await until('nothing waits', async () => (await live()).waiting === 0);
    }
    expect(['de-info@a.example', 'info@a.example'].map((to) => server.subjects(to))).toEqual([['Bells'], ['Bells']]);
  });

  it('an address that is too long for a job id gets its e-mail once, and so do the other readers', async () => {
    await start(true);
    const long = `${'a'.repeat(60)}@${'b'.repeat(60)}.${'c'.repeat(60)}.example`;
    for (const _ of ['first', 'repeated']) {
      expect((await newsletter([long, 'ada@a.example'], { id: 'n'.repeat(100) })).statusCode).toBe(202);
      await until('nothing waits', async () => (await live()).waiting === 0);
    }
    expect([long, 'ada@a.example'].map((to) => server.subjects(to))).toEqual([['Bells'], ['Bells']]);
  });

  it('a finished query is e-mailed once, and its text stays text', async () => {
    await start(true);
    const sql = `SELECT '<img src=x> <%= 1 + 1 %>'\nBcc: eve@a.example`;
    const query = {
      id: 'q-1',
      email: 'ada@a.example',
      sql,
      rowCount: 1,
      preview: ['["<b>"]'],
      rowsUrl: 'javascript:1',
    };
    for (const change of [{}, {}, { email: 'eve@a.example, bob@a.example' }, { id: 'q-2', error: '<i>no</i>' }]) {
      await app.get(Bus).publish(QueryFinished, create(QueryFinishedSchema, { ...query, ...change }), { key: 'all' });
    }
    await until('the last one is sent', () => server.mails.some(({ subject }) => subject?.includes('q-2')));
    expect(server.mails.map(({ subject }) => subject)).toEqual([
      'Your query q-1 has finished',
      'Your query q-2 has failed',
    ]);
    const [finished, failed] = server.mails;
    expect(finished!.text).toBe(`${sql}\n\nRows: 1\n\n["<b>"]\n`);
    expect(finished!.html).toContain('&lt;img src=x&gt;');
    expect(failed!.html).toContain('&lt;i&gt;no');
    expect(`${finished!.html}${failed!.html}`).not.toMatch(/<img|<b>|<i>|javascript/);
  });
});

it('on an engine that cannot drop duplicates, a repeated request still sends one e-mail', async () => {
  const engine = embedded({ memory: true, client: { jobStore: false } });
  await start(engine);
  Object.defineProperty(engine, 'capabilities', { value: { ...engine.capabilities, dedupes: undefined } });
  for (const id of ['first', 'first', 'second'])
    expect((await post('/emails', { id, to: 'ada@a.example', subject: id, text: 'Hi.' })).statusCode).toBe(202);
  await until('the last one is sent', () => server.subjects('ada@a.example').includes('second'));
  expect(server.subjects('ada@a.example')).toEqual(['first', 'second']);
});

it('on the log-based store, a newsletter is sent without a set, and a report is rejected before anything is queued', async () => {
  await start(false);
  const rejected = await newsletter(['bob@a.example'], { reportTo: 'editor@a.example' });
  expect(rejected.json()).toMatchObject({ statusCode: 503, code: 'UNSUPPORTED' });
  expect((await newsletter(['ada@a.example'])).statusCode).toBe(202);
  await until('it is sent', async () => (await live()).sent === 1);
  expect(await live()).toMatchObject({ waiting: 0, steps: [{ step: 'SENT', to: 'ada@a.example', subject: 'Bells' }] });
  expect((await app.inject('/newsletters/n-1')).json()).toMatchObject({ statusCode: 503, code: 'UNSUPPORTED' });
});
