// Runs the examples of the manual's core pages, and checks the results that the pages describe.
import 'reflect-metadata';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import type { Provider } from '@nestjs/common';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { Bus, type Queue, Reject, TrunklineModule, call, json } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { until } from '@trunkline/test-support';
import * as calls from '../../apps/examples/src/calls/shop.js';
import * as kinds from '../../apps/examples/src/event-kinds/orders.js';
import { Media } from '../../apps/examples/src/pipeline/media.js';
import { Combine, Encode, Videos } from '../../apps/examples/src/pipeline/videos.js';
import { startWithoutNest } from './concepts.js';
import { Payments, Revenue } from './external-topics.js';
import { RetryingWorker, redriveRejected } from './failures.js';
import { AppModule } from './getting-started/app.module.js';
import { OrdersService } from './getting-started/orders.service.js';
import { EmailService } from './guides/email.service.js';
import { PricesService } from './guides/prices.service.js';
import { ReportsService } from './guides/reports.service.js';
import * as withDto from './guides/shipment.dto.js';
import * as withZod from './guides/shipment.schema.js';
import { StockReserved, WarehouseService } from './guides/warehouse.service.js';
import { SendWebhook, WebhooksService } from './guides/webhooks.service.js';
import * as limits from './limits.js';
import { Mailer } from './mailer.js';
import * as queues from './queues.js';
import * as topics from './topics.js';

const DAY_MS = 86_400_000;
const email = (to: string) => ({ to, subject: 'Hello' });

let close: (() => Promise<void>) | undefined;
afterEach(() => close?.());

async function start(...providers: Provider[]) {
  const test = await createTestBus({ startAt: new Date('2030-01-01T12:00:00Z') });
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }) })];
  const app = await test.override(Test.createTestingModule({ imports, providers: [Mailer, ...providers] })).compile();
  close = () => app.close();
  await app.init();
  const recipients = () => app.get(Mailer).sent.map(({ to }) => to);
  return { app, test, bus: app.get(Bus), recipients };
}

it('getting started: an order leads to a receipt, and a call returns the price', async () => {
  const lines: unknown[] = [];
  const test = await createTestBus({ engine: embedded({ memory: true }) });
  const module = await test.override(Test.createTestingModule({ imports: [AppModule] })).compile();
  const app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  app.useLogger({ log: (line) => lines.push(line), warn: () => {}, error: () => {} });
  close = () => app.close();
  await app.init();
  await app.inject({ method: 'POST', url: '/orders', payload: { id: '1', email: 'ada@example.com' } });
  await test.idle();
  expect(lines).toContain('Receipt sent to ada@example.com');
  expect((await app.inject({ url: '/prices/anvil' })).body).toBe('25');
});

it("the guides' first examples start beside the service of getting started", async () => {
  const services = [OrdersService, WarehouseService, EmailService, ReportsService, PricesService, WebhooksService];
  const { bus } = await start(...services);
  expect(bus.health()).toMatchObject({ state: 'running' });
});

it('concepts: the bus runs without Nest', async () => {
  const recipients: string[] = [];
  close = await startWithoutNest((to) => void recipients.push(to));
  await until('the job has run', () => recipients.length > 0);
  expect(recipients).toEqual(['ada@example.com']);
});

describe('topics', () => {
  it('delivers an event to both groups and the broadcast subscriber, and keeps it in the history', async () => {
    const { app, test, bus } = await start(WarehouseService, topics.Warehouse);
    const warehouse = app.get(topics.Warehouse);
    warehouse.cache.add('1');
    await app.get(WarehouseService).place({ id: '1' });
    await test.idle();
    expect(test.sent(StockReserved)).toMatchObject([{ payload: { id: '1' } }]);
    expect([warehouse.counted, warehouse.cache.size]).toEqual([['1'], 0]);
    expect(await topics.readHistory(bus, new Date(0))).toEqual([[0, '1']]);
  });

  it('handles kinds in order, and reads a structured CloudEvent', async () => {
    const { app, test, bus } = await start(kinds.Stock, Revenue);
    await kinds.placeAndCancel(bus, '1');
    await bus.publish(kinds.Placed, { id: '2', sku: 'bell' });
    await bus.publish(Payments, { id: 'a', source: '/bank', type: 'payment.settled', data: { cents: 5 } });
    await test.idle();
    expect(app.get(kinds.Stock).reserved).toEqual(new Map([['2', 'bell']]));
    expect(app.get(Revenue).cents).toBe(5);
  });

  it('loads a table without its deleted keys', async () => {
    const { bus } = await start();
    expect(await topics.readTable(bus)).toEqual({ price: 25, size: 1 });
  });

  it('fails start-up for a transactional handler on an engine without transactions', async () => {
    await expect(start(topics.Accounting)).rejects.toThrow('transactional: true needs transactions');
  });
});

describe('queues', () => {
  it('runs the job of the first example', async () => {
    const { app, test } = await start(EmailService);
    const jobs = test.spy.on(queues.SendEmail);
    await app.get(EmailService).welcome('ada@example.com');
    expect(await jobs.next()).toMatchObject({ payload: { to: 'ada@example.com' }, outcome: 'done' });
  });

  it('sends many jobs in chunks', async () => {
    const { test, bus } = await start();
    const emails = Array.from({ length: 1_001 }, (_, index) => email(`${index}@example.com`));
    await queues.enqueueMany(bus, emails);
    expect(test.sent(queues.SendEmail).map(({ payload }) => payload)).toEqual(emails);
  });

  it('returns the result of a tracked job', async () => {
    const { app } = await start(ReportsService);
    expect(await app.get(ReportsService).create('2030-01')).toEqual({ url: '/reports/2030-01.pdf' });
  });

  it('runs an urgent job first, and only one of two duplicates', async () => {
    const { test, bus, recipients } = await start(queues.EmailWorker);
    queues.pauseLocally(bus);
    await queues.enqueueWelcome(bus, email('ada@example.com'));
    await queues.enqueueWelcome(bus, email('ada@example.com'));
    await queues.enqueueUrgent(bus, email('urgent@example.com'));
    await test.idle();
    expect(recipients()).toEqual([]);
    bus.handler('work email.send')?.resume();
    await test.idle();
    expect(recipients()).toEqual(['urgent@example.com', 'ada@example.com']);
  });

  it('runs delayed jobs and the schedule when they are due', async () => {
    const { app, test, bus } = await start(queues.EmailWorker);
    const inDays = (days: number) => new Date(test.time.nowMs() + days * DAY_MS);
    await queues.enqueueDelayed(bus, email('ada@example.com'), inDays(1), inDays(7));
    await test.time.advance(DAY_MS + 2_000);
    const subjects = app.get(Mailer).sent.map(({ subject }) => subject);
    expect(subjects).toEqual(['Hello', 'Report for 2030-01-02T02:00:00.000Z', 'Hello']);
  });

  it('limits the rate of each key', async () => {
    const { test, bus, recipients } = await start(limits.ThrottledWorker);
    for (let count = 0; count < 11; count++) await queues.enqueue(bus, email('ada@example.com'));
    await queues.enqueue(bus, email('bob@example.com'));
    await test.time.advance(500);
    expect(recipients()).toHaveLength(11);
    expect(recipients()).toContain('bob@example.com');
  });

  it("limits each customer's requests, and keeps their batches apart", async () => {
    const requests: { customerId: string | undefined; contacts: limits.Contact[] }[] = [];
    const crm: Pick<limits.CrmClient, 'upsert'> = {
      upsert: async (customerId, contacts) => void requests.push({ customerId, contacts }),
    };
    const { test, bus } = await start(limits.ContactsWorker, { provide: limits.CrmClient, useValue: crm });
    const send = (tenant: string) => bus.enqueue(limits.SyncContact, { email: `ada@${tenant}` }, { tenant });
    await Promise.all(Array.from({ length: 400 }, (_, index) => send(index % 2 === 0 ? 'acme' : 'globex')));
    await test.time.advance(2_000);
    const sent = requests.flatMap(({ customerId, contacts }) => contacts.map(({ email }) => `${customerId} ${email}`));
    expect(sent).toHaveLength(400);
    expect(new Set(sent)).toEqual(new Set(['acme ada@acme', 'globex ada@globex']));
    expect(requests.length).toBeLessThan(16);
  });

  it('retries only the failed jobs of a batch', async () => {
    const { test, bus, recipients } = await start(queues.BatchWorker);
    for (const to of ['ada@example.com', 'unknown@example.com']) await queues.enqueue(bus, email(to));
    await test.time.advance(300_000);
    expect(recipients()).toEqual(['ada@example.com']);
    expect(await test.deadLetters(queues.SendEmail)).toMatchObject([{ attempts: 8 }]);
  });
});

describe('calls', () => {
  it('returns the price of the first example', async () => {
    const { app } = await start(PricesService);
    expect(await app.get(PricesService).total('anvil', 2)).toBe(50);
  });

  it('returns a reply, a declared error, and the replies of a broadcast', async () => {
    const { test, bus } = await start(calls.Responders, calls.Database);
    expect(await calls.requestPrice(bus, new AbortController().signal)).toBe(5);
    expect(await calls.overdraw(bus)).toBe(20);
    const gathered = calls.gatherVersions(bus);
    await test.time.advance(1_000);
    expect(await gathered).toEqual({ replies: ['1.0.0'], failures: [] });
  });

  it('stores a complete upload and nothing of an interrupted one', async () => {
    const { bus } = await start(calls.Responders, calls.Database);
    expect(await calls.importOrders(bus, [{ id: '1' }, { id: '2' }])).toBe(2);
    function* interrupted() {
      yield { id: '3' };
      throw new Error('the file is truncated');
    }
    await expect(calls.importOrders(bus, interrupted())).rejects.toThrow('the file is truncated');
    expect(await calls.listOrders(bus)).toEqual(['1', '2']);
  });
});

it('failures: permanent errors are dead-lettered without a retry, and can be redriven', async () => {
  const { test, bus } = await start(RetryingWorker);
  for (const to of ['invalid', 'unknown@example.com']) {
    await queues.enqueue(bus, email(to));
    await test.idle();
  }
  const result = redriveRejected(bus);
  await test.time.advance(1_000); // The redrive is paced by the virtual clock.
  expect(await result).toEqual({ report: ['invalid address (1)', 'unknown mailbox (1)'], redriven: 1 });
});

it('failures: a webhook runs again after a 500 and a 429, but not after a 410', async () => {
  const { test, bus } = await start(WebhooksService);
  const statuses = [500, 429, 410];
  await using server = createServer((_, response) => response.writeHead(statuses.shift()!).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await bus.enqueue(SendWebhook, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, body: '' });
  for (const waitMs of [2_000, 31_000]) {
    await test.idle();
    await test.time.advance(waitMs);
  }
  await test.idle();
  expect(await test.deadLetters(SendWebhook)).toMatchObject([{ attempts: 3, error: { code: 'REJECTED' } }]);
});

it('steps: a failed pipeline resumes when its member and its final job are retried', async () => {
  const { app, test, bus } = await start(Videos, Media);
  const media = app.get(Media);
  let isBroken = true;
  media.encode = async (_id, height) => {
    if (isBroken && height === 720) throw new Reject('no encoder');
    return `${height}.mp4`;
  };
  const playlists: string[][] = [];
  media.writePlaylist = async (_id, files) => void playlists.push(files);
  media.notifyOwner = async () => {};
  await app.get(Videos).upload('intro');
  await test.idle();
  isBroken = false;
  await bus.job(Encode, 'intro/720').retry();
  await bus.job(Encode, 'intro/720').result();
  expect(await bus.job(Combine, 'intro').retry()).toBe(true);
  await test.idle();
  expect(playlists).toEqual([['360.mp4', '720.mp4', '1080.mp4']]);
});

describe.each([
  { codec: 'dto', Ship: withDto.Ship as Queue<unknown>, shipBy: new Date(0) },
  { codec: 'schema', Ship: withZod.Ship as Queue<unknown>, shipBy: new Date(0).toISOString() },
])('validating payloads with $codec', ({ Ship, shipBy }) => {
  const valid = { email: 'ada@example.com', address: { city: 'London' }, shipBy };

  async function deliver(payload: unknown) {
    const { test, bus } = await start();
    const received: unknown[] = [];
    bus.work(Ship, (job) => void received.push(job));
    await bus.enqueue(Ship, payload);
    await test.idle();
    return { received, deadLetters: await test.deadLetters(Ship) };
  }

  it('restores the date, and does not send unknown properties', async () => {
    const payload = { ...valid, note: 'fragile', address: { city: 'London', floor: 2 } };
    expect(await deliver(payload)).toEqual({ received: [{ ...valid, shipBy: new Date(0) }], deadLetters: [] });
    expect(Buffer.from(Ship.codec.encode(payload)).toString()).not.toMatch(/fragile|floor/);
  });

  it.each([
    ['address.city', { address: { city: 1 } }],
    ['address', { address: undefined }],
    ['shipBy', { shipBy: 'soon' }],
  ])('dead-letters a job with an invalid %s', async (path, change) => {
    expect(await deliver({ ...valid, ...change })).toMatchObject({
      received: [],
      deadLetters: [{ error: { code: 'INVALID_PAYLOAD', text: expect.stringContaining(`${path}:`) } }],
    });
  });

  it('reports an invalid request to its caller', async () => {
    const { bus } = await start();
    const Quote = call('quote', { request: Ship.codec, reply: json<number>() });
    bus.respond(Quote, () => 1);
    await expect(bus.request(Quote, {})).rejects.toMatchObject({ remote: { code: 'INVALID_PAYLOAD' } });
  });
});
