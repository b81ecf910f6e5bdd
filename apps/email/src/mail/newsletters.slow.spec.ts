import 'reflect-metadata';
import { create } from '@bufbuild/protobuf';
import { describe, expect, it, jest } from '@jest/globals';
import { Bus } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { until } from '@trunkline/test-support';
import { PUBLIC, app, live, newsletter, post, server, start, upload } from '../../test/newsletter-service.js';
import { QueryFinished, SendEmail } from '../contracts.js';
import { SuppressionReason } from '../gen/trunkline/email/v1/email_pb.js';
import { QueryFinishedSchema } from '../gen/trunkline/query/v1/query_pb.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { Newsletters } from './newsletters.js';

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
    const list = `email;name\nnobody;Bob\nada@a.example;"${name}\r\nBcc: eve@a.example"`;
    const response = await upload('/newsletters/csv', list, { text: 'Dear {{name}},\n\nDing.' });
    expect(response.json()).toMatchObject({ accepted: 1, rejected: 1, errors: [{ line: 2 }] });
    const { subject, text, html, bcc } = await until('it is sent', () => server.mails[0]);
    expect({ subject, bcc }).toEqual({ subject: `For ${name} Bcc: eve@a.example`, bcc: undefined });
    expect(text).toContain(`Dear ${name}`);
    expect(html).toMatch(/<p>Dear &lt;b&gt;\$&amp; \{\{email.*<p>Ding/s);
  });

  it("a preview has the first reader's e-mail and the counts, and queues nothing", async () => {
    await start(true, PUBLIC);
    const list = 'email,name,Opt out\nleft@a.example,Lee,yes\nnobody,No,\nada@a.example,Ada,\nbob@a.example,Bob,';
    const preview = async (text = list) => (await upload('/newsletters/preview', text)).json();
    expect(await preview()).toEqual({
      email: { to: 'ada@a.example', subject: 'For Ada', text: expect.stringContaining('Ding.') },
      accepted: 2,
      toSend: 2,
      repeated: 0,
      suppressed: 0,
      alreadyQueued: 0,
      unsubscribed: 1,
      optOutColumns: ['Opt out'],
      rejected: 1,
      errors: [{ line: 3, reason: expect.any(String) }],
      warnings: [],
    });
    expect(await preview('email,name\nnobody,No')).toMatchObject({ statusCode: 400 });
    expect((await app.inject('/newsletters')).json()).toEqual([]);
    expect((await upload('/newsletters/csv', list)).json()).toMatchObject({ queued: 2, optOutColumns: ['Opt out'] });
    expect(await preview()).toMatchObject({
      toSend: 0,
      alreadyQueued: 2,
      warnings: [expect.stringContaining('n-1 exists')],
    });
    expect((await upload('/newsletters/csv', list)).json()).toMatchObject({
      accepted: 2,
      queued: 0,
      warnings: [expect.stringContaining('2 e-mails were skipped')],
    });
  });

  it('the newest newsletters are listed, and so is an older one that is unfinished', async () => {
    await start(true);
    server.rejections.set('late@a.example', '451 4.7.1 greylisted');
    await newsletter(['late@a.example'], { id: 'slow' });
    const ids = Array.from({ length: 12 }, (_, index) => `n-${index}`);
    for (const id of ids) await newsletter(['ada@a.example'], { id, subject: `Issue ${id}` });
    await newsletter(['ada@a.example'], { id: 'n-3', subject: 'Issue n-3' });
    await newsletter(['bob@a.example'], { id: 'n-0', subject: 'Issue n-0' });
    await until('the others are sent', async () => (await live()).sent === 13);
    expect((await app.inject('/newsletters')).json()).toMatchObject([
      { id: 'n-0', subject: 'Issue n-0', sent: 2 },
      ...ids
        .slice(3)
        .toReversed()
        .map((id) => ({ id, subject: `Issue ${id}`, sent: 1, isFinished: true })),
      { id: 'slow', waiting: 1, isFinished: false },
    ]);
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

  it('no e-mail has a blank subject or text', async () => {
    await start(true);
    const preview = async (fields: object) =>
      (await upload('/newsletters/preview', 'email,name\nada@a.example,Ada\nbob@a.example,', fields)).json();
    expect(await preview({ text: ' \n ' })).toMatchObject({ message: ['text must not be blank'] });
    for (const part of ['subject', 'text']) {
      expect(await preview({ subject: 'Bells', [part]: ' {{name|}}' })).toMatchObject({
        toSend: 1,
        errors: [{ line: 3, reason: expect.stringContaining(`the ${part} would be blank`) }],
      });
    }
  });

  it('a list with an unknown encoding is a bad request', async () => {
    await start(true);
    const response = await upload('/newsletters/csv', 'email,name\na@a.example,Ada', { encoding: 'ansi' });
    expect(response.json()).toMatchObject({ statusCode: 400, message: expect.stringContaining('encoding "ansi"') });
  });

  it('a cancellation counts the e-mails in flight as sent, and starts no others', async () => {
    await start(true, { EMAIL_CONCURRENCY: '3' });
    const reply = Promise.withResolvers<void>();
    server.beforeReply = reply.promise;
    await newsletter(Array.from({ length: 50 }, (_, index) => `reader@${index}.example`));
    await until('three are in flight', () => server.mails.length === 3);
    const cancelled = app.inject({ method: 'DELETE', url: '/newsletters/n-1' }).then((response) => response.json());
    await until('it is cancelled', async () => (await app.inject('/newsletters/n-1')).json().isCancelled);
    reply.resolve();
    expect(await cancelled).toMatchObject({ isFinished: true, sent: 3, suppressed: 47 });
    expect(server.mails).toHaveLength(3);
  });

  it('an interrupted newsletter is incomplete until its list is sent again with the same id', async () => {
    await start(true, PUBLIC);
    const readers = [{ to: 'ada@a.example' }];
    await app
      .get(Newsletters)
      .queueBatch({ newsletter: { id: 'n-1', subject: 'Bells', text: 'Ding.' }, readers, hasSet: true });
    expect((await app.inject('/newsletters/n-1')).json()).toMatchObject({ isIncomplete: true, isFinished: false });
    expect((await newsletter(['ada@a.example', 'bob@a.example'])).json()).toMatchObject({
      queued: 1,
      warnings: [expect.not.stringContaining('another id')],
    });
    expect((await app.inject('/newsletters/n-1')).json()).not.toHaveProperty('isIncomplete');
  });

  it('a long text is queued for a few readers at a time', async () => {
    await start(true);
    await app.get(Bus).group(SendEmail).drain();
    const batches = jest.spyOn(app.get(Newsletters), 'queueBatch');
    const recipients = Array.from({ length: 40 }, (_, index) => `reader-${index}@a.example`);
    expect((await newsletter(recipients, { text: 'x'.repeat(100_000) })).json()).toMatchObject({ queued: 40 });
    expect(Math.max(...batches.mock.calls.map(([{ readers }]) => readers.length))).toBeLessThanOrEqual(10);
  });

  it('a repeated newsletter reaches only its new readers, even if the store has forgotten the others', async () => {
    await start(true);
    await newsletter(['ada@a.example']);
    await until('its job is forgotten', () => app.get(Bus).jobs(SendEmail).clean({ state: 'completed' }));
    expect((await newsletter(['ada@a.example', 'bob@a.example'])).statusCode).toBe(202);
    await until('nothing waits', async () => (await live()).waiting === 0);
    expect((await app.inject('/newsletters/n-1')).json()).toMatchObject({ sent: 2 });
  });

  it('requests with one id reach each of their recipients', async () => {
    await start(true);
    const recipients = ['ada@a.example', 'bob@a.example'];
    for (const to of [...recipients, ...recipients]) await post('/emails', { id: '1', to, subject: 'Hi', text: 'Hi.' });
    await until('nothing waits', async () => (await live()).waiting === 0);
    expect(recipients.map((to) => server.subjects(to))).toEqual([['Hi'], ['Hi']]);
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
    expect(finished!.text).toBe(`${sql}\n\nRows: 1\n\n<b>\n`);
    expect(finished!.html).toContain('&lt;img src=x&gt;');
    expect(failed!.html).toContain('&lt;i&gt;no');
    expect(`${finished!.html}${failed!.html}`).not.toMatch(/<img|<b>|<i>|javascript/);
  });
});

it.each([
  ['the job store', true],
  ['the log-based store', false],
])('with %s, a response counts the new e-mails, and warns of repeats', async (_, jobStore) => {
  await start(jobStore, PUBLIC);
  const first = await newsletter(['ada@a.example', 'bob@a.example']);
  expect(first.json()).toEqual({ id: 'n-1', queued: 2, repeated: 0, suppressed: 0, warnings: [] });
  expect((await newsletter(['ADA@a.example', 'bob@a.example', 'cy@a.example', 'cy@a.example'])).json()).toEqual({
    id: 'n-1',
    queued: 1,
    repeated: 3,
    suppressed: 0,
    warnings: [expect.stringContaining('3 e-mails were skipped as repeated')],
  });
});

it.each([
  ['the job store', true],
  ['the log-based store', false],
])('with %s, only a reused id gets the advice to use another, and a repeated row does not', async (_, jobStore) => {
  await start(jobStore, PUBLIC);
  const list = 'email,name\nada@a.example,Ada\nbob@a.example,Bob\nADA@a.example,Ada';
  const sends = [
    () => upload('/newsletters/csv', list),
    () => newsletter(['ada@a.example', 'bob@a.example', 'ada@a.example'], { id: 'n-2' }),
  ];
  for (const send of sends) {
    expect((await send()).json()).toMatchObject({
      queued: 2,
      warnings: [expect.stringMatching(/^1 e-mail was skipped as repeated(?!.*another id)/)],
    });
    expect((await send()).json()).toMatchObject({ queued: 0, warnings: [expect.stringContaining('another id')] });
  }
});

it.each([
  ['the job store', true],
  ['the log-based store', false],
])('with %s, a response has the numbers of the preview', async (_, jobStore) => {
  await start(jobStore, PUBLIC);
  const suppressions = app.get(SuppressionList);
  const addresses = Array.from({ length: 47 }, (_, index) => `reader@${index}.example`);
  for (const address of addresses.slice(0, 4)) await suppressions.add(address, SuppressionReason.UNSUBSCRIBED, '');
  await until('they are suppressed', () => suppressions.find(addresses[3]!, false));
  // With this text, a batch has five readers, so the repeated ones are in another batch.
  const fields = { subject: 'Bells', text: 'x'.repeat(100_000) };
  const list = [...addresses, addresses[0]!.toUpperCase(), addresses[9]].join('\n');
  const counts = async (route: string) => (await upload(`/newsletters/${route}`, list, fields)).json();
  expect(await counts('preview')).toMatchObject({ toSend: 43, suppressed: 4, repeated: 2 });
  expect(await counts('csv')).toMatchObject({ queued: 43, suppressed: 4, repeated: 2 });
  await until('nothing waits', async () => (await live()).waiting === 0, 30_000);
  expect(server.mails).toHaveLength(43);
  expect(await counts('csv')).toMatchObject({ queued: 0, suppressed: 4, repeated: 45 });
  expect((await newsletter([addresses[0]!], { id: 'n-2' })).json()).toMatchObject({
    queued: 0,
    suppressed: 1,
    warnings: [],
  });
});

it('advises another id if a reused one has further readers', async () => {
  await start(true, PUBLIC);
  await newsletter(['ada@a.example']);
  const { warnings } = (await newsletter(['ada@a.example', 'bob@a.example'])).json();
  expect(warnings).toEqual([expect.stringContaining('another id')]);
});

it('leaves the failed e-mails of a cancelled newsletter out of a redrive', async () => {
  await start(true);
  server.failures.set('DATA', '554 5.7.1 rejected by policy');
  await newsletter(['ada@a.example'], { id: 'wrong', subject: 'Wrong' });
  await newsletter(['ada@a.example'], { id: 'right', subject: 'Right' });
  await until('both have failed', async () => (await live()).died === 2);
  await app.inject({ method: 'DELETE', url: '/newsletters/wrong' });
  server.failures.clear();
  expect((await post('/dead-letters/redrive', {})).json()).toMatchObject({ redriven: 1 });
  await until('nothing waits', async () => (await live()).waiting === 0);
  expect(server.subjects('ada@a.example')).toEqual(['Right']);
});

it('opens no more connections than maxConnections in SMTP_URL allows', async () => {
  await start(true, { EMAIL_CONCURRENCY: '10' }, '?maxConnections=2');
  await newsletter(Array.from({ length: 30 }, (_, index) => `reader@${index}.example`));
  await until('all are sent', () => server.mails.length === 30);
  expect(server.sessions.length).toBeLessThanOrEqual(2);
});

it('rejects a lone surrogate in an address, and deeply nested JSON, as bad requests', async () => {
  await start(true, { EMAIL_BOUNCES_TOKEN: 'secret' });
  const address = 'a\ud800@a.example';
  const content = { subject: 'Hi', text: 'Hi.' };
  const bodies = {
    '/emails': { ...content, to: address },
    '/newsletters': { ...content, recipients: [address], reportTo: address },
    '/orders': { email: address, name: 'Ada', items: [{ product: 'bell', quantity: 1, price: 2 }] },
    '/shipments/dispatched': { orderId: '1', email: address, trackingCode: 'T' },
  };
  const nested = `{"text":${'['.repeat(50_000)}${']'.repeat(50_000)}}`;
  const headers = { 'content-type': 'application/json' };
  for (const [url, body] of Object.entries(bodies)) {
    expect((await post(url, body)).json().message).toContainEqual(expect.stringContaining('must be an email'));
    const response = await app.inject({ method: 'POST', url, headers, payload: nested });
    expect(response.json()).toMatchObject({ statusCode: 400, message: expect.stringContaining('nested') });
  }
  expect(
    (await app.inject({ method: 'POST', url: '/bounces?token=secret', headers, payload: `[${nested}]` })).statusCode,
  ).toBe(204);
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
  for (const url of ['/newsletters/n-1', '/newsletters']) {
    expect((await app.inject(url)).json()).toMatchObject({ statusCode: 503, code: 'UNSUPPORTED' });
  }
  expect((await upload('/newsletters/preview', 'email,name\nada@a.example,Ada')).json()).toMatchObject({ accepted: 1 });
});
