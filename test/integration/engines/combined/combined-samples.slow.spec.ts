import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  type TestProcess,
  apacheKafkaVersion,
  describeUnless,
  freePort,
  freePorts,
  startApacheKafka,
  startProcess,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { MailServer } from '../../../../apps/email/test/mail-server.js';

const WAIT_MS = 60_000;
const missing = whyLeftOut('Apache Kafka', apacheKafkaVersion()) ?? whyLeftOut('redis-server');

/** A sample's process. It remembers its successful requests, and rejects any other. */
class Sample {
  readonly #requests = new Set<string>();

  constructor(
    readonly process: TestProcess,
    private readonly origin: string,
  ) {}

  async send(request: string, body?: object) {
    const [method, path] = request.split(/ (.*)/) as [string, string];
    const content =
      body instanceof FormData
        ? { body }
        : body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
    const url = new URL(path, this.origin);
    const response = await fetch(url, { method, ...content });
    if (!response.ok) throw new Error(`${request}: ${response.status} ${await response.text()}`);
    this.#requests.add(`${method.toLowerCase()} ${url.pathname}`);
    return response;
  }

  async text(request: string, body?: object) {
    return await (await this.send(request, body)).text();
  }

  async json(request: string, body?: object) {
    return JSON.parse(await this.text(request, body));
  }

  async unusedRoutes() {
    const paths: Record<string, object> = (await this.json('GET /docs-json')).paths;
    const routes = Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method} ${path}`),
    );
    return routes.filter(
      (route) => ![...this.#requests].some((each) => each.match(`^${route.replace('{id}', '[^/]+')}$`)),
    );
  }
}

describeUnless(missing, 'the samples on Apache Kafka and Redis', () => {
  const open: { close(): unknown }[] = [];
  const kept = <T extends (typeof open)[number]>(resource: T): T => (open.push(resource), resource);
  let smtp: MailServer;
  let email: Sample;
  let query: Sample;
  const received = (to: string, count = 1) =>
    until(`${to} has ${count} e-mails`, () => smtp.subjects(to).length >= count && smtp.subjects(to), WAIT_MS);

  beforeAll(async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-samples-'));
    kept({ close: () => rmSync(dataDir, { recursive: true, force: true }) });
    smtp = kept(await MailServer.start());
    const shared = {
      TRUNKLINE_BROKERS: kept(await startApacheKafka({ port: await freePorts(2) })).bootstrap,
      TRUNKLINE_REDIS_URL: kept(await startRedis()).url,
      SMTP_URL: smtp.url,
      EMAIL_BOUNCES_TOKEN: 'secret',
      QUERY_ROWS: '20000',
    };
    const start = async (name: string) => {
      const [prefix, port] = [name.toUpperCase(), await freePort()];
      const own = { [`${prefix}_PORT`]: String(port), [`${prefix}_DATA_DIR`]: join(dataDir, name) };
      const running = await startProcess(`apps/${name}/dist/main.js`, [], { ...shared, ...own });
      kept({ close: () => running.kill() });
      return new Sample(running, `http://127.0.0.1:${port}`);
    };
    [email, query] = [await start('email'), await start('query')];
  }, 300_000);
  afterAll(async () => {
    for (const each of open.toReversed()) await each.close();
  });

  it('turns the events of an order into e-mails', async () => {
    const shipment = { orderId: 'o-1', email: 'ada@example.com' };
    await email.send('POST /orders', {
      id: 'o-1',
      email: shipment.email,
      name: 'Ada',
      items: [{ product: 'anvil', quantity: 1, price: 5 }],
    });
    await received(shipment.email);
    await email.send('POST /shipments/dispatched', { ...shipment, trackingCode: 'TRK-1' });
    await email.send('POST /shipments/delivered', { ...shipment, leftAt: 'the porch' });
    await received(shipment.email, 3);
    expect(smtp.mails.map(({ text }) => /anvil|TRK-1|the porch/.exec(text!)?.[0])).toEqual([
      'anvil',
      'TRK-1',
      'the porch',
    ]);
    const live = (await email.send('GET /live')).body!.pipeThrough(new TextDecoderStream());
    for await (const event of live) if (event.includes('"sent":3')) break;
  });

  it('drops a repeated e-mail, and redrives a rejected one', async () => {
    const mail = { id: 'm-1', to: 'bob@example.com', subject: 'Hello', text: 'Hi' };
    smtp.rejections.set(mail.to, '552 5.2.2 mailbox full');
    await email.send('POST /emails', mail);
    await until('it has failed', async () => (await email.json('GET /dead-letters')).count === 1, WAIT_MS);
    smtp.rejections.clear();
    await email.send('POST /emails', mail);
    await email.send('POST /emails', { ...mail, id: 'm-2', subject: 'Next' });
    expect(await received(mail.to)).toEqual(['Next']);
    expect(await email.json('POST /dead-letters/redrive')).toEqual({ redriven: 1, quarantined: 0 });
    expect(await received(mail.to, 2)).toEqual(['Next', 'Hello']);
  });

  it('reports on a newsletter, and keeps the suppression list', async () => {
    await email.send('POST /newsletters', {
      id: 'n-1',
      subject: 'News',
      text: 'Bells',
      recipients: ['cy@example.com'],
      reportTo: 'editor@example.com',
    });
    await received('editor@example.com');
    expect(await email.json('GET /newsletters/n-1')).toMatchObject({ isFinished: true, sent: 1 });
    const [link] = /\/unsubscribe\S+/.exec(smtp.mails.find(({ subject }) => subject === 'News')!.text!)!;
    for (const method of ['GET', 'POST']) await email.send(`${method} ${link}`);
    await email.send('POST /bounces?token=secret', [{ email: 'gone@example.com', event: 'bounce' }]);
    await until('both are suppressed', async () => (await email.json('GET /suppressions')).count === 2);
    await email.send('DELETE /suppressions?address=gone@example.com&reason=BOUNCED');
    await until('one is left', async () => (await email.json('GET /suppressions')).count === 1);
  });

  it('sends to an uploaded list, and cancels the rest of it', async () => {
    smtp.rejections.set('late@example.org', '451 4.7.1 greylisted');
    const form = new FormData();
    for (const [name, value] of Object.entries({ id: 'n-2', subject: 'Dear {{name}}', text: 'Hi' }))
      form.set(name, value);
    form.set('list', new Blob(['email,name\ndi@example.com,Di\nlate@example.org,Lee\n']), 'readers.csv');
    expect(await email.json('POST /newsletters/preview', form)).toMatchObject({ email: { subject: 'Dear Di' } });
    expect(await email.json('POST /newsletters/csv', form)).toMatchObject({ accepted: 2, queued: 2 });
    expect(await email.json('POST /newsletters/csv', form)).toMatchObject({ accepted: 2, queued: 0 });
    expect(await email.json('GET /newsletters')).toMatchObject([{ id: 'n-2', isFinished: false }, { id: 'n-1' }]);
    expect(await received('di@example.com')).toEqual(['Dear Di']);
    expect(await email.json('DELETE /newsletters/n-2')).toMatchObject({ isCancelled: true });
  });

  it('responds to queries, and streams their rows', async () => {
    expect(await query.text('GET /tables')).toContain('orders');
    expect(await query.text('GET /query?sql=SELECT count(*) FROM orders')).toContain('20000');
    expect((await query.text('GET /query?stream=true&sql=SELECT * FROM orders')).trim().split('\n')).toHaveLength(
      20_001,
    );
  });

  it('follows the output of a job, and e-mails its result from the other service', async () => {
    const { id } = await query.json('POST /queries', { sql: 'SELECT * FROM orders', email: 'eve@example.com' });
    expect((await query.text(`GET /queries/${id}/rows?follow=true`)).trim().split('\n')).toHaveLength(20_001);
    await received('eve@example.com');
    expect(await query.json('GET /queries')).toMatchObject([{ id, rows: 20_000 }]);
  });

  it('cancels a running query', async () => {
    const { id } = await query.json('POST /queries', { sql: 'SELECT sum(random()) FROM orders a, orders b, orders c' });
    const reaches = (step: string) =>
      until(`it is ${step}`, async () => (await query.json(`GET /queries/${id}`)).step === step);
    await reaches('RUNNING');
    await query.send(`DELETE /queries/${id}`);
    await reaches('CANCELLED');
  });

  it('has served every route, and shuts down', async () => {
    for (const sample of [email, query]) {
      for (const path of ['', 'page.js', 'docs', 'metrics', 'health/live', 'health/serving', 'health/ready'])
        await sample.text(`GET /${path}`);
      expect(await sample.unusedRoutes()).toEqual([]);
      await sample.process.stop();
      expect(sample.process.lines.filter((line) => /UNSUPPORTED|combined/.test(line))).toEqual([]);
    }
  });
});
